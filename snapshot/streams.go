package snapshot

// Streams describes how a node's streams pass sustained large writes to their rails. It is zero until a stream has made such writes.
type Streams struct {
	// Mode is "splice" if a socket took the latest of them without a copy, and otherwise "copy", with the cause in CopyReason.
	Mode       string `json:"mode"`
	CopyReason string `json:"copy_reason,omitempty"`
	// SplicedBytes counts the bytes that sockets have taken without a copy.
	SplicedBytes uint64 `json:"spliced_bytes"`
	// HugePageBytes is the memory that the node now holds for that, outside the Go heap.
	HugePageBytes uint64 `json:"huge_page_bytes"`
}
