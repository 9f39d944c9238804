package verbs

import "errors"

// Reasons why a host or port cannot carry a verbs rail.
var (
	// ErrNotBuilt means that the platform is unsupported, or that the program was built with the tag noverbs.
	ErrNotBuilt = errors.New("verbs: not in this build (requires Linux on amd64 or arm64, without the noverbs tag)")
	// ErrNoLibrary means that libibverbs is not installed.
	ErrNoLibrary = errors.New("verbs: cannot load libibverbs.so.1 (install rdma-core; on Debian, libibverbs1 and ibverbs-providers)")
	// ErrNoDevice means that the kernel has no such RDMA device.
	ErrNoDevice = errors.New("verbs: no such RDMA device (load the driver; for Soft-RoCE: rdma link add rxe0 type rxe netdev eth0)")
	// ErrNoProvider means that libibverbs has no driver for the device, or only one that would corrupt memory.
	ErrNoProvider = errors.New("verbs: no libibverbs provider for the device (on Debian, install ibverbs-providers)")
	// ErrNoDeviceFile means that the device's file in /dev/infiniband is missing, or that the process may not open it.
	ErrNoDeviceFile = errors.New("verbs: no access to the RDMA device file (in a container, pass it in with --device /dev/infiniband)")
	// ErrPortDown means that the port is not active.
	ErrPortDown = errors.New("verbs: RDMA port is not active (check the cable and ip link)")
	// ErrNoGID means that the port has no RoCE v2 address.
	ErrNoGID = errors.New("verbs: RDMA port has no RoCE v2 GID (assign an IP address to its NIC)")
	// ErrNoIPoIB means that an InfiniBand port lacks the IP address that connection setup needs.
	ErrNoIPoIB = errors.New("verbs: InfiniBand port has no IP address (load ib_ipoib and assign one)")
	// ErrNoRC means that the device cannot connect reliable (RC) queue pairs by address.
	ErrNoRC = errors.New("verbs: EFA, usNIC and iWARP devices lack InfiniBand or RoCE RC queue pairs (use a TCP rail)")
	// ErrNoPKey means that the port is not a member of the configured partition.
	ErrNoPKey = errors.New("verbs: the partition key is not in the port's table")
	// ErrOtherKind means that the remote end is not a verbs rail.
	ErrOtherKind = errors.New("verbs: the remote address is not a verbs rail")
)

// Errors of an open device.
var (
	// ErrMemlock means that RLIMIT_MEMLOCK is exhausted.
	ErrMemlock = errors.New("verbs: cannot pin memory (raise RLIMIT_MEMLOCK with ulimit -l or LimitMEMLOCK)")
	// ErrPinned means that the configured limit on pinned memory is reached.
	ErrPinned = errors.New("verbs: pinned memory limit reached (revoke regions, or raise MaxPinned)")
	// ErrQueueFull means that completions must be polled before another request is posted.
	ErrQueueFull = errors.New("verbs: send queue is full")
	// ErrClosed means that the queue pair or device is closed.
	ErrClosed = errors.New("verbs: queue pair is destroyed")
	// ErrWireUp means that the peer violated the verbs transport's protocol.
	ErrWireUp = errors.New("verbs: protocol violation by the peer")
	// ErrRange means that a request exceeds its registered memory.
	ErrRange = errors.New("verbs: request exceeds the registered memory")
)
