//go:build linux && (amd64 || arm64) && !noverbs

package verbs

// The parts of libibverbs' public structures that are used here. Its headers lay them out alike on amd64 and arm64. A test
// compares them with testdata/layout.txt, and test/lab/rdma/layouts compares that with the headers.

// Offsets into structures that the library owns.
const (
	contextAllocWindow = 64
	contextFreeWindow  = 80
	windowRemoteKey    = 16
	contextPollCQ      = 96
	contextArm         = 104
	contextPostSend    = 208
	contextPostRecv    = 216
	contextAsyncFD     = 268
	queueNumber        = 52
	memoryLocalKey     = 36
	memoryRemoteKey    = 40
	channelFD          = 8
)

// Values of the library's enumerations.
const (
	qpTypeRC = 2

	stateInit  = 1
	stateRTR   = 2
	stateRTS   = 3
	stateError = 6

	attrState      = 1 << 0
	attrAccess     = 1 << 3
	attrPKey       = 1 << 4
	attrPort       = 1 << 5
	attrAddress    = 1 << 7
	attrMTU        = 1 << 8
	attrTimeout    = 1 << 9
	attrRetries    = 1 << 10
	attrRNRRetries = 1 << 11
	attrReceivePSN = 1 << 12
	attrReads      = 1 << 13
	attrRNRTimer   = 1 << 15
	attrSendPSN    = 1 << 16
	attrDestReads  = 1 << 17
	attrDestQueue  = 1 << 20

	accessLocalWrite      = 1
	accessRemoteWrite     = 2
	accessRemoteRead      = 4
	accessBindWindow      = 1 << 4
	accessRelaxedOrdering = 1 << 20

	windowType2         = 2
	deviceWindowsType2B = 1 << 24
	portNeedsGRH        = 1
	bindFailed          = 6 // a Status

	opWrite      = 0
	opSend       = 2
	opRead       = 4
	opBindWindow = 8

	sendSignaled = 2
	sendInline   = 8
)

type sge struct {
	address uint64
	length  uint32
	key     uint32
}

type sendRequest struct {
	id     uint64
	next   uintptr
	list   *sge
	count  int32
	op     uint32
	flags  uint32
	imm    uint32
	remote uint64
	key    uint32
	_      [28]byte
	bind   bindRequest
}

type bindRequest struct {
	window  uintptr
	key     uint32
	memory  uintptr
	address uint64
	length  uint64
	access  Access
}

type receiveRequest struct {
	id    uint64
	next  uintptr
	list  *sge
	count int32
	_     int32
}

type completion struct {
	id       uint64
	status   uint32
	op       uint32
	vendor   uint32
	length   uint32
	imm      uint32
	queue    uint32
	source   uint32
	flags    uint32
	pkey     uint16
	slid     uint16
	sl       uint8
	pathBits uint8
	_        [2]byte
}

type queueInit struct {
	context    uintptr
	sendCQ     uintptr
	receiveCQ  uintptr
	srq        uintptr
	maxSend    uint32
	maxReceive uint32
	maxSendSGE uint32
	maxRecvSGE uint32
	maxInline  uint32
	kind       uint32
	signalAll  int32
	_          int32
}

// paddedQueueInit is followed by zeros, to beyond the size of struct ibv_qp_init_attr_ex.
type paddedQueueInit struct {
	queueInit
	_ [128]byte
}

type route struct {
	gid      GID
	flow     uint32
	index    uint8
	hopLimit uint8
	class    uint8
	_        uint8
}

type address struct {
	route    route
	lid      uint16
	sl       uint8
	pathBits uint8
	rate     uint8
	global   uint8
	port     uint8
	_        uint8
}

type queueAttr struct {
	state         uint32
	currentState  uint32
	mtu           uint32
	migration     uint32
	qkey          uint32
	receivePSN    uint32
	sendPSN       uint32
	destQueue     uint32
	access        uint32
	capacity      [5]uint32
	address       address
	alternate     address
	pkey          uint16
	alternatePKey uint16
	notify        uint8
	draining      uint8
	reads         uint8
	destReads     uint8
	rnrTimer      uint8
	port          uint8
	timeout       uint8
	retries       uint8
	rnrRetries    uint8
	_             [3]uint8
	rateLimit     uint32
	_             uint32
}

type portAttr struct {
	state     uint32
	maxMTU    uint32
	activeMTU uint32
	_         [35]byte
	flags     uint8
	_         [4]byte
}

type deviceAttr struct {
	_         [10]uint64
	maxMemory uint64 // bytes of one registration
	_         uint64
	vendor    uint32
	_         [4]uint32
	flags     uint32
	_         [3]uint64
	answers   int32 // reads of one queue pair's peer at once
	_         [2]int32
	initiates int32 // and of its own
	_         [18]uint32
}
