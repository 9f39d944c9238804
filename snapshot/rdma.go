package snapshot

// RDMA describes a node's use of RDMA devices.
type RDMA struct {
	// Registrations is the number of registrations of application memory. PinnedBytes includes the connections' own buffers.
	Registrations        int64  `json:"registrations"`
	PinnedBytes          uint64 `json:"pinned_bytes"`
	RegistrationFailures uint64 `json:"registration_failures"`
	// ZeroCopyBytes and CopiedBytes count payload that an HCA accessed in place, and payload that went through a bounce buffer.
	ZeroCopyBytes uint64 `json:"zero_copy_bytes"`
	CopiedBytes   uint64 `json:"copied_bytes"`
	// FallbackBytes counts the payload of puts that used the stream because the peer could not register the region.
	FallbackBytes uint64 `json:"fallback_bytes"`
	// Copied divides CopiedBytes by reason.
	Copied CopyReasons `json:"copied_bytes_by_reason"`
	// KeysRefused counts the peers' requests for a remote key that got none, so that their puts to this node were copied.
	KeysRefused CopyReasons `json:"keys_refused_by_reason"`
}

// CopyReasons has a counter for each reason why an HCA does not access memory in place. verbs.CopyReasons explains them.
type CopyReasons struct {
	Small              uint64 `json:"small"`
	Unregistered       uint64 `json:"unregistered"`
	Registering        uint64 `json:"registering"`
	RegistrationFailed uint64 `json:"registration_failed"`
	NoWindow           uint64 `json:"no_window"`
	Unsupported        uint64 `json:"unsupported"`
	Checksums          uint64 `json:"checksums"`
	ReadAhead          uint64 `json:"read_ahead"`
}
