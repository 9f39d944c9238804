//go:build linux && (amd64 || arm64) && !noverbs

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
	port      Port
	fabric    rail.Fabric // for NewQueue
	pkeyIndex uint16
	lib       *library
	context   uintptr
	domain    uintptr
	// initiates and answers are how many RDMA reads a queue pair can have in flight, as requester and as responder.
	initiates, answers uint8
	maxRegistration    int // in bytes

	pollCQ, arm, postSend, postReceive uintptr
	allocWindow, freeWindow            uintptr
	windows                            bool // the device announces type 2B memory windows, and the library binds them safely
	quirks                             quirks
	// polls is shared by polls, and held alone to take an asynchronous event. It is used only with quirks.eventsRacePolls.
	polls sync.RWMutex

	total *atomic.Uint64 // the pinned bytes of all of a Kind's devices; may be nil

	mu      sync.Mutex
	limit   uint64
	pinned  uint64
	orphans *Memory // linked by Memory.next
}

// Open opens a usable port. limit bounds the bytes that may be registered at once, unless it is 0. The error wraps one of this package's.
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
	c.maxRegistration = maxRegistration
	if device.maxMemory != 0 {
		c.maxRegistration = int(min(device.maxMemory, uint64(maxRegistration)))
	}
	c.pollCQ, c.arm = word(c.context, contextPollCQ), word(c.context, contextArm)
	c.postSend, c.postReceive = word(c.context, contextPostSend), word(c.context, contextPostRecv)
	c.allocWindow, c.freeWindow = word(c.context, contextAllocWindow), word(c.context, contextFreeWindow)
	c.quirks = quirksOf(port.Device, device.vendor)
	c.windows = device.flags&deviceWindowsType2B != 0 && c.allocWindow != 0 && !c.quirks.noWindows
	return c, nil
}

// OpenBinding opens the port that a binding selects, without a limit. Its queue pairs use the binding's fabric settings.
func OpenBinding(b rail.Binding) (*Card, error) {
	p, _, err := pathOf(b)
	if err != nil {
		return nil, err
	}
	c, err := Open(p.port, 0)
	if err == nil {
		c.fabric, c.pkeyIndex = p.fabric, p.pkeyIndex
	}
	return c, err
}

// atOnce returns how many RDMA reads to keep in flight on a device that supports n.
func atOnce(n int32) uint8 { return uint8(min(max(n, 0), fetches)) }

// openByName opens a device, if the library has a provider for it.
func (l *library) openByName(name string) (context uintptr, err error) {
	err = l.withDevice(name, func(device uintptr) (err error) {
		if err := checkProvider(name); err != nil {
			return err
		}
		context, err = pointer("ibv_open_device "+name, l.openDevice, device)
		return err
	})
	return context, err
}

// withDevice calls use with a device's entry in the library's list.
func (l *library) withDevice(name string, use func(device uintptr) error) error {
	n := new(int32)
	list, err := pointer("ibv_get_device_list", l.deviceList, uintptr(unsafe.Pointer(n)))
	if err != nil {
		if errors.Is(err, errors.ErrUnsupported) { // ENOSYS: the kernel has no device files at all
			err = whyUnlisted("/", name)
		}
		return fmt.Errorf("%s: %w: %w", name, ErrNoDevice, err)
	}
	defer func() { _, _, _ = purego.SyscallN(l.freeDeviceList, list) }()
	for i := range uintptr(max(*n, 0)) {
		device := word(list, i*unsafe.Sizeof(list))
		p, _, _ := purego.SyscallN(l.deviceName, device)
		if text(p) == name {
			return use(device)
		}
	}
	return whyUnlisted("/", name)
}

// Close closes the device. The caller has destroyed its queues and released its memory.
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

// Pinned returns the bytes that are registered now.
func (c *Card) Pinned() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pinned
}

// reserve adds to the pinned bytes, and reports whether they fit the limit. A negated size subtracts.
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

// orphan keeps memory whose deregistration returned EIO until Close, when no queue pair is left that could access it.
func (c *Card) orphan(m *Memory) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m.next, c.orphans = c.orphans, m
}

// probe reports why a binding cannot carry a rail, by creating a queue pair on it.
func probe(b rail.Binding) error {
	if err := checkAccess(b.Device); err != nil {
		return err
	}
	card, err := OpenBinding(b)
	if err != nil {
		return err
	}
	q, err := card.NewQueue(1, 0)
	if err == nil {
		err = q.Destroy()
	}
	return errors.Join(err, card.Close())
}
