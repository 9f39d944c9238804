//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"railyard/rail"
	"railyard/rma"
)

// exposeWait is how long TryExpose waits. A healthy device registers tens of megabytes in that time, so that even the first put to an
// ordinary region is an RDMA write.
const exposeWait = 25 * time.Millisecond

var errExposeClosed = fmt.Errorf("verbs: a region cannot be registered: %w", ErrClosed)

// exposures holds the regions that one connection's peer may access.
type exposures struct {
	mu      sync.Mutex // taken before outbound.mu, and never held during a control call
	regions map[*rma.Region]*exposure
	keys    subregionKeys
	closed  bool
}

// exposure is the peer's access to one region.
type exposure struct {
	rail.Exposed
	window *rma.Mapping // nil if the registration itself grants the access
	err    error        // the region was revoked while it was being exposed
}

// Expose implements rail.OneSided. Once the connection has ended, releasing the mapping does not wait for the device: Fence is the barrier.
func (c *Conn) Expose(region *rma.Region) (rail.Exposed, error) { return c.expose(region, nil) }

// TryExpose is like Expose, but waits for the device only briefly. If ready is false the work goes on in the background, and a later
// call returns its result.
func (c *Conn) TryExpose(region *rma.Region) (exposed rail.Exposed, ready bool, err error) {
	if exposed, err = c.expose(region, time.After(exposeWait)); errors.Is(err, errNotYet) {
		return exposed, false, nil
	}
	return exposed, true, err
}

// expose waits for the registration and window that a region needs, until timeout.
func (c *Conn) expose(region *rma.Region, timeout <-chan time.Time) (rail.Exposed, error) {
	exposed, retry, err := c.exposeNow(region)
	for retry != nil {
		select {
		case <-retry:
			exposed, retry, err = c.exposeNow(region)
		case <-c.stop:
			retry, err = nil, errExposeClosed
		case <-timeout:
			retry = nil
		}
	}
	if err != nil && !errors.Is(err, ErrClosed) && !errors.Is(err, rma.ErrRevoked) {
		c.kind.counters.refused.add(reasonOf(err), 1)
	}
	return exposed, err
}

// Spend implements rail.OneSided. No key needs to be spent, because no pair of key and address is reused.
func (c *Conn) Spend() error {
	if !c.usable() {
		return fmt.Errorf("verbs: cannot retire a remote key: %w", ErrClosed)
	}
	return nil
}

// usable reports whether the queue pair is connected and the connection has not ended.
func (c *Conn) usable() bool { return c.out.wired.Load() && c.state.Load() == running }

// exposeNow gives the peer access to a region, from the next request that is posted. It makes no control call. If a background job has to
// finish first, the error wraps errNotYet, and retry is closed when it has.
func (c *Conn) exposeNow(region *rma.Region) (_ rail.Exposed, retry <-chan struct{}, err error) {
	x := &c.exposures
	x.mu.Lock()
	defer x.mu.Unlock()
	e := x.regions[region]
	if e == nil || c.state.Load() == over {
		if e, retry, err = c.newExposure(region); err != nil {
			return rail.Exposed{}, retry, err
		}
	}
	return e.Exposed, nil, e.err
}

// newExposure is called with exposures.mu held.
func (c *Conn) newExposure(region *rma.Region) (e *exposure, retry <-chan struct{}, err error) {
	if c.exposures.closed || !c.usable() { // the domain may not be set yet
		return nil, nil, errExposeClosed
	}
	x, d := &c.exposures, c.domain
	switch {
	case isSubregion(region):
		err = c.refuseSubregion(region)
	case d.shared && region.Len() > maxWindow: // checked first, because the private domain has to pin the region anew
		err = c.reconnectPrivately(region, errWindowSize)
	}
	if err != nil {
		return nil, nil, err
	}
	byWindow := d.shared || isSubregion(region)
	r := d.registration(registryKey{region.Parent(), !byWindow}, true)
	if !r.done() {
		if byWindow {
			d.prepareWindows()
		}
		return nil, r.ready, errNotYet
	}
	if r.err != nil {
		return nil, nil, r.err
	}
	e = &exposure{Exposed: rail.Exposed{Address: r.memory.addressOf(region.Bytes()), Key: r.memory.Key(), FreshAddress: true}}
	grant := r.mapping
	if byWindow {
		if retry, err = c.openWindow(e, region, r.memory); err != nil {
			return nil, retry, err
		}
		grant = e.window
	}
	// The caller gets a mapping of its own, so that the end of a connection neither waits for the device nor unpins the region.
	e.Mapping, e.err = region.Map(func([]byte) (func(), error) {
		return func() {
			if c.state.Load() == running || region.Revoked() {
				grant.Release()
				x.remove(region, e)
			}
		}, nil
	})
	if e.err == nil || byWindow { // a window is listed until it is closed, so that the connection outlives it
		if x.regions == nil {
			x.regions = make(map[*rma.Region]*exposure)
		}
		x.regions[region] = e
	}
	return e, nil, nil
}

// openWindow binds a window to the whole region, and records it in e.
func (c *Conn) openWindow(e *exposure, region *rma.Region, m *Memory) (retry <-chan struct{}, err error) {
	e.window, err = region.Map(func([]byte) (_ func(), err error) {
		var w *window
		if w, retry, err = c.spareWindow(region); err != nil {
			return nil, err
		}
		if err = c.out.bind(w, m, region); err != nil && c.out.withdrawBind(w) {
			c.domain.returnWindow(w)
			return nil, err
		} else if err != nil {
			c.failPost(err)
		}
		e.Key = w.key
		return func() {
			c.closeWindow(w)
			c.exposures.remove(region, e)
		}, nil
	})
	switch {
	case err == nil, errors.Is(err, errNotYet), errors.Is(err, rma.ErrRevoked):
	case errors.Is(err, ErrQueueFull):
		err = errNoWindow
	case errors.Is(err, errBind), errors.Is(err, errKeysUsed):
		c.failPost(err)
		err = fmt.Errorf("%w: %w", errNoWindow, err)
	case !isSubregion(region): // the device allocates no windows
		err = c.reconnectPrivately(region, err)
	}
	return retry, err
}

// spareWindow returns a window with a key for the region. See domain.takeWindow.
func (c *Conn) spareWindow(region *rma.Region) (w *window, retry <-chan struct{}, err error) {
	for keys := &c.exposures.keys; !keys.exhausted(); {
		if w, retry, err = c.domain.takeWindow(); err != nil {
			return nil, retry, err
		}
		if w.key = w.nextKey(); !isSubregion(region) || keys.assign(w) {
			return w, nil, nil
		}
	}
	return nil, nil, errKeysUsed
}

// reconnectPrivately ends a connection that cannot open a window on a region, because its successor needs none. It returns the error
// with which the region is copied meanwhile.
func (c *Conn) reconnectPrivately(region *rma.Region, cause error) error {
	c.kind.common().domains.isolate(c.domain.privateName(c.session), false)
	c.fail(false, fmt.Errorf("verbs: reconnecting with a private protection domain for a region of %d bytes: %w", region.Len(), cause))
	return fmt.Errorf("%w: %w", errNoWindow, cause)
}

// failPost ends the connection because of a request. If that was a bind, the successor avoids windows as far as it can.
func (c *Conn) failPost(err error) {
	if errors.Is(err, errBind) {
		c.bindFailure.Do(func() {
			c.kind.counters.failures.Add(1)
			c.kind.common().domains.isolate(c.domain.privateName(c.session), true)
		})
	}
	c.fail(false, err)
}

func (x *exposures) remove(region *rma.Region, e *exposure) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.regions[region] == e {
		delete(x.regions, region)
	}
}

// park keeps a window that could not be freed, for another attempt when the connection ends.
func (x *exposures) park(w *window) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.keys.parked = append(x.keys.parked, w)
}

// close closes all windows, and reports whether it could free them. The queue pair has stopped.
func (x *exposures) close() bool {
	x.mu.Lock()
	all := slices.Collect(maps.Values(x.regions))
	x.regions, x.closed = nil, true
	x.mu.Unlock()
	for _, e := range all {
		for _, m := range []*rma.Mapping{e.Mapping, e.window} {
			if m != nil {
				m.Release()
			}
		}
	}
	return x.keys.close()
}

// inPlace returns the registration through which our HCA can access b, or nil and why b has to be copied. It makes no control call.
func (c *Conn) inPlace(b []byte, access Access) (*Memory, copyReason) {
	if c.direct == nil || len(b) == 0 {
		return nil, copyUnregistered
	}
	region := c.direct.Covering(b)
	if region == nil {
		return nil, copyUnregistered
	}
	if !c.usable() {
		return nil, copyRegistering
	}
	switch r := c.domain.registration(registryKey{region, false}, false); {
	case !r.done():
		return nil, copyRegistering
	case r.err != nil:
		return nil, reasonOf(r.err)
	case r.memory.access&access != access:
		return nil, copyRegistrationFailed
	default:
		return r.memory, 0
	}
}
