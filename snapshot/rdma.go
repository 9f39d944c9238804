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
}
