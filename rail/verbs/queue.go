//go:build linux && amd64 && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/ebitengine/purego"
)

// How a queue pair treats a peer that does not answer. Never 7 retries: some providers take it for "for ever".
const (
	ackTimeout  = 14 // 4.096 µs × 2^14: 67 ms a try
	ackRetries  = 3
	rnrRetries  = 6
	rnrTimer    = 12 // the peer comes back after 0.64 ms where no receive was posted
	hopLimit    = 64
	packetMask  = 1<<24 - 1
	batch       = 32
	eagerPolls  = 64
	maxRequests = 1 << 14
)

// received marks the identity of a receive, because a failed completion need not say what it was of. The caller's own
// is shifted by one bit.
const received = 1

// Remote is what two ends tell each other to connect their queue pairs.
type Remote struct {
	Queue  uint32 // its number, 24 bits
	Packet uint32 // the first packet's number, 24 bits
	LID    uint16
	GID    GID
	MTU    uint32 // the library's number for it: 1 is 256 bytes, 5 is 4096
	// Initiates and Answers are how many reads its card can have under way, its own and the peer's. 0: it does not say.
	Initiates, Answers uint8
	// Global is set by an InfiniBand port that needs a global route header (GRH).
	Global bool
}

// Queue is a reliable connected queue pair with a completion queue of its own.
type Queue struct {
	card    *Card
	path    path
	port    portAttr
	channel uintptr
	cq      uintptr
	qp      uintptr
	packet  uint32
	depth   int
	inline  int // bytes of a send that the processor hands over itself
	// sends and receives are posted and not complete: who posts counts up, who polls counts down.
	sends, receives atomic.Int32
	interrupted     atomic.Bool
	file            *os.File // a duplicate of the channel's descriptor, in the runtime's poller
	raw             syscall.RawConn

	// What each call hands to C, made once: a fresh one would escape to the heap each time.
	list    sge
	send    sendRequest
	receive receiveRequest
	bad     uintptr
	event   [2]uintptr
	done    [batch]completion
}

// Completion is the end of one posted request.
type Completion struct {
	ID uint64
	// Err is nil or a *StatusError. A failed write may have landed wholly, in part or not at all.
	Err error
	// Received: a receive's, with Length bytes; else a send's, write's or read's.
	Received bool
	Length   int
}

// NewQueue makes a queue pair with room for depth sends and as many receives (1 to 16384). packet is the number of its first
// packet, which should be hard to guess; 24 bits of it count.
func (c *Card) NewQueue(depth int, packet uint32) (*Queue, error) {
	return c.newQueue(path{port: c.port}, depth, packet)
}

func (c *Card) newQueue(p path, depth int, packet uint32) (*Queue, error) {
	if depth < 1 || depth > maxRequests {
		return nil, fmt.Errorf("verbs: queue depth is %d: must be 1 to %d", depth, maxRequests)
	}
	q := &Queue{card: c, path: p, depth: depth, packet: packet & packetMask}
	if err := q.build(2 * depth); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", c.port, err), q.Destroy())
	}
	return q, nil
}

// build makes it, with room for so many completions.
func (q *Queue) build(completions int) (err error) {
	c, lib := q.card, q.card.lib
	if err := control("ibv_query_port", lib.queryPort, c.context, uintptr(c.port.Port), uintptr(unsafe.Pointer(&q.port))); err != nil {
		return err
	}
	if q.channel, err = pointer("ibv_create_comp_channel", lib.createChannel, c.context); err != nil {
		return err
	}
	if q.cq, err = pointer("ibv_create_cq", lib.createCQ, c.context, uintptr(completions), 0, q.channel, 0); err != nil {
		return nameMemlock(err) // the driver pins the queues too
	}
	if q.file, q.raw, err = pollable(q.channel, channelFD, "verbs-completions"); err != nil {
		return err
	}
	if err := q.create(); err != nil {
		return err
	}
	attr := &queueAttr{state: stateInit, access: accessRemoteWrite | accessRemoteRead, port: uint8(c.port.Port), pkey: q.path.pkeyIndex}
	return q.modify("INIT", attr, attrState|attrPKey|attrPort|attrAccess)
}

// inlineSizes are tried in turn, because no query tells the limit: irdma takes 101 bytes (48 on older devices), bnxt_re 96.
var inlineSizes = []uint32{128, 101, 96, 64, 48, 32, 0}

// create creates the queue pair with the largest inline size that the device accepts.
func (q *Queue) create() (err error) {
	for _, inline := range inlineSizes {
		init := &queueInit{sendCQ: q.cq, receiveCQ: q.cq, maxSend: uint32(q.depth), maxReceive: uint32(q.depth),
			maxSendSGE: 1, maxRecvSGE: 1, kind: qpTypeRC, signalAll: 1, maxInline: inline}
		if q.qp, err = pointer("ibv_create_qp", q.card.lib.createQP, q.card.domain, uintptr(unsafe.Pointer(init))); err == nil {
			q.inline = int(init.maxInline) // what it has, which may be more
			return nil
		}
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return errors.Join(ErrNoRC, err)
	}
	return nameMemlock(err)
}

func (q *Queue) modify(to string, attr *queueAttr, mask uintptr) error {
	return control("ibv_modify_qp to "+to, q.card.lib.modifyQP, q.qp, uintptr(unsafe.Pointer(attr)), mask)
}

// Local is what the peer needs to Connect.
func (q *Queue) Local() Remote {
	return Remote{Queue: word32(q.qp, queueNumber), Packet: q.packet, LID: q.path.port.LID, GID: q.path.port.GID, MTU: q.port.activeMTU,
		Initiates: q.card.initiates, Answers: q.card.answers, Global: !q.path.port.Ethernet && q.global()}
}

// global reports whether this end needs a global route header: for RoCE, on a virtual function, or to carry a setting.
func (q *Queue) global() bool {
	return q.path.port.Ethernet || q.port.flags&portNeedsGRH != 0 || q.path.fabric.GID != "" || q.path.fabric.Class() != 0
}

// addressOf returns the address vector for a peer.
func (q *Queue) addressOf(peer Remote) address {
	port, fabric := q.path.port, q.path.fabric
	to := address{lid: peer.LID, sl: fabric.ServiceLevel, port: uint8(port.Port)}
	if q.global() || peer.Global {
		to.global = 1
		to.route = route{gid: peer.GID, index: uint8(port.GIDIndex), hopLimit: hopLimit, class: fabric.Class()}
	}
	return to
}

// Reads is how many reads may be under way at once between two ends: ours, and the peer's. 0: it does not read.
func (r Remote) Reads(peer Remote) (ours, theirs uint8) {
	return min(r.Initiates, peer.Answers), min(r.Answers, peer.Initiates)
}

// Connect makes the queue pair ready. Receives are posted before, and nothing is sent to it until the peer knows
// that it is ready.
func (q *Queue) Connect(peer Remote) error {
	if q.qp == 0 {
		return ErrClosed
	}
	ours, theirs := q.Local().Reads(peer)
	ready := &queueAttr{state: stateRTR, mtu: min(q.port.activeMTU, peer.MTU), destQueue: peer.Queue, receivePSN: peer.Packet & packetMask,
		destReads: max(theirs, 1), rnrTimer: rnrTimer, address: q.addressOf(peer)}
	err := q.modify("RTR", ready, attrState|attrAddress|attrMTU|attrDestQueue|attrReceivePSN|attrDestReads|attrRNRTimer)
	if err != nil {
		return err
	}
	return q.modify("RTS", &queueAttr{state: stateRTS, sendPSN: q.packet, reads: max(ours, 1), timeout: ackTimeout,
		retries: ackRetries, rnrRetries: rnrRetries}, attrState|attrSendPSN|attrReads|attrTimeout|attrRetries|attrRNRRetries)
}

// PostReceive gives the card memory for one of the peer's sends. Of id 63 bits count.
func (q *Queue) PostReceive(id uint64, m *Memory, offset, length int) error {
	if q.qp == 0 {
		return ErrClosed
	}
	if int(q.receives.Load()) >= q.depth {
		return ErrQueueFull
	}
	var err error
	if q.list, err = m.part(offset, length); err != nil {
		return err
	}
	q.receive = receiveRequest{id: id<<1 | received, list: &q.list, count: 1}
	q.receives.Add(1)
	err = dataPath("ibv_post_recv", q.card.postReceive, q.qp, uintptr(unsafe.Pointer(&q.receive)), uintptr(unsafe.Pointer(&q.bad)))
	if err != nil {
		q.receives.Add(-1)
	}
	return err
}

// Request is a part of registered memory, and for Write and Read where it goes to or comes from.
type Request struct {
	ID      uint64 // 63 bits of it count
	Memory  *Memory
	Offset  int
	Length  int
	Address uint64 // the peer's memory
	Key     uint32
}

// Send sends bytes into the peer's next posted receive. The memory is the card's until the request completes.
func (q *Queue) Send(r Request) error { return q.post("ibv_post_send (send)", opSend, r) }

// Write writes into the peer's memory. Its completion means that the peer's card has it, not that its processor sees it.
func (q *Queue) Write(r Request) error { return q.post("ibv_post_send (write)", opWrite, r) }

// Read reads the peer's memory.
func (q *Queue) Read(r Request) error { return q.post("ibv_post_send (read)", opRead, r) }

func (q *Queue) post(what string, op uint32, r Request) error {
	if q.qp == 0 {
		return ErrClosed
	}
	if int(q.sends.Load()) >= q.depth {
		return ErrQueueFull
	}
	var err error
	if q.list, err = r.Memory.part(r.Offset, r.Length); err != nil {
		return err
	}
	q.send = sendRequest{id: r.ID << 1, list: &q.list, count: 1, op: op, flags: sendSignaled, remote: r.Address, key: r.Key}
	if op != opRead && r.Length <= q.inline && r.Memory.virtual() { // the CPU reads inline data at the entry's address
		q.send.flags |= sendInline
	}
	return q.postSend(what)
}

// postSend posts q.send.
func (q *Queue) postSend(what string) error {
	q.sends.Add(1)
	err := dataPath(what, q.card.postSend, q.qp, uintptr(unsafe.Pointer(&q.send)), uintptr(unsafe.Pointer(&q.bad)))
	if err != nil {
		q.sends.Add(-1)
	}
	return err
}

// Poll takes completions that are there, as many as fit, without waiting.
func (q *Queue) Poll(to []Completion) (int, error) {
	if q.cq == 0 {
		return 0, ErrClosed
	}
	r, _, _ := purego.SyscallN(q.card.pollCQ, q.cq, uintptr(min(len(to), batch)), uintptr(unsafe.Pointer(&q.done[0])))
	n := int(int32(r))
	if n < 0 {
		return 0, &CallError{Call: "ibv_poll_cq", Errno: syscall.Errno(-n)}
	}
	for i := range n {
		w := &q.done[i]
		to[i] = Completion{ID: w.id >> 1, Received: w.id&received != 0, Length: int(w.length)}
		if w.status != 0 {
			to[i].Err = &StatusError{Status: Status(w.status), Vendor: w.vendor}
		}
		if to[i].Received {
			q.receives.Add(-1)
		} else {
			q.sends.Add(-1)
		}
	}
	return n, nil
}

// Wait is Poll that waits until something completes: it polls briefly, arms the completion queue, polls once more and sleeps in the
// runtime's poller, until limit has gone by (os.ErrDeadlineExceeded) or the queue is destroyed (os.ErrClosed).
func (q *Queue) Wait(to []Completion, limit time.Duration) (int, error) {
	if q.file == nil {
		return 0, ErrClosed
	}
	if err := q.file.SetReadDeadline(time.Now().Add(limit)); err != nil {
		return 0, err
	}
	if q.interrupted.Load() {
		if n, err := q.Poll(to); n > 0 || err != nil {
			return n, err
		}
		return 0, os.ErrDeadlineExceeded
	}
	for {
		for range eagerPolls {
			if n, err := q.Poll(to); n > 0 || err != nil {
				return n, err
			}
			runtime.Gosched()
		}
		if err := dataPath("ibv_req_notify_cq", q.card.arm, q.cq, 0); err != nil {
			return 0, err
		}
		if n, err := q.Poll(to); n > 0 || err != nil { // it came before the arming
			return n, err
		}
		if err := q.raw.Read(func(uintptr) bool { return q.takeEvent() }); err != nil {
			return 0, err
		}
	}
}

// interrupt makes the current Wait time out, and later ones unless a completion is there already.
func (q *Queue) interrupt() {
	q.interrupted.Store(true)
	_ = q.file.SetReadDeadline(time.Unix(1, 0)) // fails only once the file is closed
}

// takeEvent takes one event off the channel; false: there is none.
func (q *Queue) takeEvent() bool {
	lib := q.card.lib
	r, _, _ := purego.SyscallN(lib.getEvent, q.channel, uintptr(unsafe.Pointer(&q.event[0])), uintptr(unsafe.Pointer(&q.event[1])))
	if int32(r) != 0 {
		return false
	}
	_, _, _ = purego.SyscallN(lib.ackEvents, q.event[0], 1)
	return true
}

// Fail moves the queue pair to the error state: everything posted completes, most of it as flushed.
func (q *Queue) Fail() error {
	if q.qp == 0 {
		return ErrClosed
	}
	return q.modify("ERR", &queueAttr{state: stateError}, attrState)
}

// Open gives how many sends, writes and reads, and how many receives are posted and have not completed.
func (q *Queue) Open() (sends, receives int) { return int(q.sends.Load()), int(q.receives.Load()) }

// Destroy ends the queue pair: when it has returned the card applies nothing of it and reads no source. Nothing
// else of the queue's may be in progress. Where it fails it may be called again; else calls after the first do nothing.
func (q *Queue) Destroy() error {
	lib := q.card.lib
	var errs []error
	end := func(what string, f uintptr, handle *uintptr) {
		if *handle == 0 || errs != nil { // what it is made of is ended after it
			return
		}
		if err := control(what, f, *handle); err != nil {
			errs = append(errs, err)
			return
		}
		*handle = 0
	}
	end("ibv_destroy_qp", lib.destroyQP, &q.qp)
	end("ibv_destroy_cq", lib.destroyCQ, &q.cq)
	if q.file != nil && errs == nil {
		_ = q.file.Close() // a duplicate
		q.file = nil
	}
	end("ibv_destroy_comp_channel", lib.destroyChannel, &q.channel)
	return errors.Join(errs...)
}
