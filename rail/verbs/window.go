//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/rma"
)

// A window is a remote key for a part of a registration, valid only on the queue pair that bound it (type 2B). It pins nothing, and is
// bound at most once.
//
//	allocate          bind            send queue is idle           completion
//	─────────▶ spare ──────▶ waiting ────────────────────▶ binding ────────────▶ settled
//	            │ ▲             │                             │                     │
//	            │ └─── close ───┘                             │ close, once the     │ close
//	            │                                             │ queue pair has      │
//	            │ domain or connection ends                   ▼ stopped             │
//	            └──────────────────────────────────────────▶ freed ◀────────────────┘
//
// Allocating and freeing are firmware commands. Binding is a work request, so the data path can expose a region with a spare window
// (stock.go), and send the key right behind it.
//
// A window must not be freed while its bind is posted: the bind would fail and break the queue pair, or open whichever window has the
// index by then. Revoke must not wait for the network either, as a bind behind a send would. A bind is therefore posted only to an idle
// send queue, and later requests are held until then. Closing a waiting window just withdraws its bind, and closing a binding one waits
// only for the HCA.
type window struct {
	card      *Card
	handle    uintptr
	allocated uint32 // its key before the bind, which has to change the tag

	// These are set for the bind.
	key     uint32
	memory  *Memory
	region  *rma.Region
	part    []byte        // of the region
	settled chan struct{} // closed on entering that state

	state windowState // Owner: outbound.mu, unless the window is spare
}

type windowState uint8

const (
	windowSpare   windowState = iota
	windowWaiting             // its bind is not posted yet
	windowBinding             // its bind is posted
	windowSettled             // its bind has succeeded or failed
)

const (
	// keyTags is how many keys one window index has. A bind chooses the low byte of the key, its tag.
	keyTags = 256
	// bindPatience is how long closing a window waits for its bind before it stops the queue pair instead.
	bindPatience = 2 * time.Second
)

var (
	errWindowSize  = fmt.Errorf("a memory window covers at most 2 GiB: %w", errors.ErrUnsupported)
	errReadOnly    = fmt.Errorf("read-only memory cannot have a memory window: %w", errors.ErrUnsupported)
	errBind        = errors.New("verbs: cannot bind a memory window")
	errBindOverdue = errors.New("verbs: the HCA has not completed the bind of a memory window")
)

// probeWindows reports whether type 2B windows can be used. bnxt_re announces them, but its provider implements none.
func (c *Card) probeWindows() bool {
	if !c.windows {
		return false
	}
	w, err := c.newWindow()
	if err == nil {
		_ = w.free() // closing the device frees it otherwise
	}
	return !errors.Is(err, errors.ErrUnsupported)
}

func (c *Card) newWindow() (*window, error) {
	handle, err := pointer("ibv_alloc_mw", c.allocWindow, c.domain, windowType2)
	if err != nil {
		return nil, err
	}
	return &window{card: c, handle: handle, allocated: word32(handle, windowRemoteKey)}, nil
}

// nextKey returns the key with the tag after the allocated one.
func (w *window) nextKey() uint32 { return w.allocated - w.allocated%keyTags + (w.allocated+1)%keyTags }

// free deallocates the window. After an error it may still be open, and free may be called again.
func (w *window) free() error {
	if w.handle == 0 {
		return nil
	}
	if err := control("ibv_dealloc_mw", w.card.freeWindow, w.handle); err != nil {
		return err
	}
	if w.handle = 0; w.card.quirks.hidesWindowErrors && w.region != nil {
		return w.card.checkFirmware()
	}
	return nil
}

// bind opens a spare window, whose key is chosen, on a part of a region in m. Requests that are posted later follow the bind. The queue
// pair is connected. An error other than ErrQueueFull wraps errBind, or is that of a held request.
func (o *outbound) bind(w *window, m *Memory, region *rma.Region, part []byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	w.memory, w.region, w.settled = m, region, make(chan struct{})
	w.part = part
	if o.binds+len(o.waiting) >= maxBinds {
		return ErrQueueFull
	}
	w.state, o.waiting = windowWaiting, append(o.waiting, w)
	return o.postHeld()
}

// postBinds posts the waiting binds if no other request is in flight, and reports whether none is left. Called with mu held.
func (o *outbound) postBinds() (bool, error) {
	for len(o.waiting) > 0 && len(o.flying) == o.binds && o.beginPost() {
		w := o.waiting[0]
		err := o.queue.bind(w)
		if o.endPost(); err != nil {
			return false, fmt.Errorf("%w: %w", errBind, err)
		}
		w.state, o.waiting = windowBinding, slices.Delete(o.waiting, 0, 1)
		o.binds++
		o.flying = append(o.flying, flight{slot: noSlot, window: w})
	}
	return len(o.waiting) == 0, nil
}

func (q *Queue) bind(w *window) error {
	q.send = sendRequest{op: opBindWindow, flags: sendSignaled,
		bind: bindRequest{window: w.handle, key: w.key, memory: w.memory.handle,
			address: w.memory.addressOf(w.part), length: uint64(len(w.part)), access: remoteAccess(w.region)}}
	return q.postSend("ibv_post_send (bind)")
}

// bindCompleted is called with outbound.mu held.
func (w *window) bindCompleted() {
	w.state = windowSettled
	close(w.settled)
}

// withdrawBind makes a window spare again, unless its bind has been posted. It reports whether it did.
func (o *outbound) withdrawBind(w *window) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if w.state > windowWaiting {
		return false
	}
	o.waiting = slices.DeleteFunc(o.waiting, func(other *window) bool { return other == w })
	w.state, w.memory, w.region = windowSpare, nil, nil
	w.part = nil
	return true
}

// closeWindow ends the peer's access to a region. If the device refuses, the queue pair is stopped. Revoke waits for that only in the
// case of a subregion, since any other region is deregistered next.
func (c *Conn) closeWindow(w *window) {
	if c.out.withdrawBind(w) {
		c.domain.returnWindow(w)
		return
	}
	err := c.awaitBind(w)
	if err == nil {
		err = w.free()
	}
	if err == nil {
		return
	}
	c.exposures.park(w)
	c.fail(true, err)
	if isSubregion(w.region) && c.stopQueuePair() != nil {
		w.region.ReleaseFailed(err)
	}
}

// awaitBind returns nil once the HCA has finished a posted bind, or will never carry it out.
func (c *Conn) awaitBind(w *window) error {
	select {
	case <-w.settled:
	case <-c.stop:
	case <-time.After(bindPatience):
	}
	if isClosed(w.settled) {
		return nil
	}
	c.fail(true, errBindOverdue)
	return c.stopQueuePair()
}
