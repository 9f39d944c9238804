//go:build linux && amd64 && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/ebitengine/purego"

	"railyard/rail"
)

// Card is an open RDMA port with a protection domain of its own.
type Card struct {
	port    Port
	lib     *library
	context uintptr
	domain  uintptr
	// initiates and answers are how many reads a queue pair can have under way, its own and its peer's.
	initiates, answers uint8

	pollCQ, arm, postSend, postReceive uintptr
	allocWindow, freeWindow            uintptr
	windows                            bool // the device announces type 2B memory windows
	softRoCE                           bool

	total *atomic.Uint64 // the pinned bytes of all cards of a Kind; may be nil

	mu      sync.Mutex
	limit   uint64
	pinned  uint64
	orphans *Memory // linked by Memory.next
}

// Open opens a port that Usable has nothing against. limit bounds the bytes that may be registered at once; 0: no bound
// of ours. The error wraps one of this package's.
func Open(port Port, limit uint64) (*Card, error) {
	if err := port.Usable(); err != nil {
		return nil, err
	}
	lib, err := open()
	if err != nil {
		return nil, err
	}
	c := &Card{port: port, lib: lib, limit: limit}
	if c.context, err = lib.openByName(port.Device); err != nil {
		return nil, err
	}
	if c.domain, err = pointer("ibv_alloc_pd", lib.allocPD, c.context); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	device := new(deviceAttr)
	if err := control("ibv_query_device", lib.queryDevice, c.context, uintptr(unsafe.Pointer(device))); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	c.initiates, c.answers = atOnce(device.initiates), atOnce(device.answers)
	c.pollCQ, c.arm = word(c.context, contextPollCQ), word(c.context, contextArm)
	c.postSend, c.postReceive = word(c.context, contextPostSend), word(c.context, contextPostRecv)
	c.allocWindow, c.freeWindow = word(c.context, contextAllocWindow), word(c.context, contextFreeWindow)
	c.windows = device.flags&deviceWindowsType2B != 0 && c.allocWindow != 0
	c.softRoCE = device.vendor == softRoCEVendor
	return c, nil
}

// atOnce is how many reads are asked for at once, or answered, where a device says that it takes n.
func atOnce(n int32) uint8 { return uint8(min(max(n, 0), fetches)) }

// openByName opens the device of a name, if the library has a driver for it.
func (l *library) openByName(name string) (uintptr, error) {
	n := new(int32)
	list, err := pointer("ibv_get_device_list", l.deviceList, uintptr(unsafe.Pointer(n)))
	if err != nil {
		return 0, fmt.Errorf("%s: %w: %w", name, ErrNoDevice, err)
	}
	defer func() { _, _, _ = purego.SyscallN(l.freeDeviceList, list) }()
	for i := range uintptr(max(*n, 0)) {
		device := word(list, i*unsafe.Sizeof(list))
		p, _, _ := purego.SyscallN(l.deviceName, device)
		if text(p) == name {
			return pointer("ibv_open_device "+name, l.openDevice, device)
		}
	}
	return 0, fmt.Errorf("%s: %w", name, ErrNoProvider)
}

// Close gives the card back. Its queues are destroyed and its memory released before.
func (c *Card) Close() error {
	var errs []error
	if c.domain != 0 {
		errs = append(errs, control("ibv_dealloc_pd", c.lib.freePD, c.domain))
		c.domain = 0
	}
	if c.context != 0 {
		errs = append(errs, control("ibv_close_device", c.lib.closeDevice, c.context))
		c.context = 0
	}
	for ; c.orphans != nil; c.orphans = c.orphans.next {
		c.orphans.unpin()
	}
	return errors.Join(errs...)
}

// Pinned gives the bytes that are registered now.
func (c *Card) Pinned() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pinned
}

// reserve counts bytes (or, as a complement, gives them back) and tells whether they fit.
func (c *Card) reserve(size uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.pinned + size; c.limit == 0 || n <= c.limit {
		c.pinned = n
		if c.total != nil {
			c.total.Add(size)
		}
		return true
	}
	return false
}

// orphan keeps memory whose deregistration returned EIO until Close. The kernel answers so once it has detached a failed device from
// the process, and then destroys the registrations itself.
func (c *Card) orphan(m *Memory) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m.next, c.orphans = c.orphans, m
}

// probe reports why a binding cannot carry a rail, by creating a queue pair on it.
func probe(b rail.Binding) error {
	p, _, err := pathOf(b)
	if err != nil {
		return err
	}
	card, err := Open(p.port, 0)
	if err != nil {
		return err
	}
	q, err := card.newQueue(p, 1, 0)
	if err == nil {
		err = q.Destroy()
	}
	return errors.Join(err, card.Close())
}
