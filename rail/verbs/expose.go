//go:build linux && amd64 && !noverbs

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

// exposeWait is how long TryExpose waits. A healthy device exposes tens of megabytes in that time, so that even the first put to an
// ordinary region is an RDMA write.
const exposeWait = 25 * time.Millisecond

var errExposeClosed = fmt.Errorf("verbs: a region cannot be registered: %w", ErrClosed)

// exposures holds the regions that one connection's peer may access, or soon may.
type exposures struct {
	jobs sync.WaitGroup
	keys subregionKeys

	mu      sync.Mutex
	regions map[*rma.Region]*exposure
	closed  bool
}

// exposure is the result of giving the peer access to a region. Its other fields are valid once ready is closed.
type exposure struct {
	ready chan struct{}
	rail.Exposed
	window *rma.Mapping // nil in a private domain
	err    error
}

func failedExposure(err error) *exposure {
	e := &exposure{ready: make(chan struct{}), err: err}
	close(e.ready)
	return e
}

// Expose implements rail.OneSided. Once the connection has ended, releasing the mapping does not wait for the device: Fence is the barrier.
func (c *Conn) Expose(region *rma.Region) (rail.Exposed, error) {
	e := c.exposure(region)
	select {
	case <-e.ready:
		return e.Exposed, e.err
	case <-c.stop:
		return rail.Exposed{}, errExposeClosed
	}
}

// TryExpose is like Expose, but waits for the device only briefly. If ready is false the work goes on in the background, and a later
// call returns its result.
func (c *Conn) TryExpose(region *rma.Region) (exposed rail.Exposed, ready bool, err error) {
	e := c.exposure(region)
	select {
	case <-e.ready:
		if errors.Is(e.err, errNotYet) {
			return exposed, false, nil
		}
		return e.Exposed, true, e.err
	case <-time.After(exposeWait):
		return exposed, false, nil
	}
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

// exposure returns a region's exposure, and starts it in the background if there is none. It makes no control call.
func (c *Conn) exposure(region *rma.Region) *exposure {
	x := &c.exposures
	x.mu.Lock()
	defer x.mu.Unlock()
	if e := x.regions[region]; e != nil && c.state.Load() != over {
		return e
	}
	if x.closed || !c.usable() {
		return failedExposure(errExposeClosed)
	}
	if isSubregion(region) {
		if err := c.refuseSubregion(region); err != nil {
			return failedExposure(err)
		}
	}
	if c.domain.shared && region.Len() > maxWindow { // checked first, because the private domain has to pin the region anew
		c.reconnectPrivately(region, errWindowSize)
		return failedExposure(fmt.Errorf("%w: %w", errNotYet, errWindowSize))
	}
	r := c.domain.registration(region.Parent(), true)
	if r.done() && r.err != nil {
		return failedExposure(r.err)
	}
	e := &exposure{ready: make(chan struct{})}
	x.jobs.Add(1)
	started := c.domain.background(func() {
		defer x.jobs.Done()
		defer close(e.ready)
		if e.err = c.expose(region, r, e); e.err != nil {
			x.remove(region, e)
		}
	})
	if !started {
		x.jobs.Done()
		return failedExposure(errNotYet)
	}
	if x.regions == nil {
		x.regions = make(map[*rma.Region]*exposure)
	}
	x.regions[region] = e
	return e
}

// expose waits for the registration and fills in e.
func (c *Conn) expose(region *rma.Region, r *registration, e *exposure) (err error) {
	select {
	case <-r.ready:
	case <-c.stop:
		return errExposeClosed
	}
	if r.err != nil {
		return r.err
	}
	key, grant := r.memory.Key(), r.mapping
	if c.domain.shared {
		if key, e.window, err = c.openWindow(region, r.memory); err != nil {
			return err
		}
		grant = e.window
	}
	// The caller gets a mapping of its own, so that the end of a connection neither waits for the device nor unpins the region.
	handle, err := region.Map(func([]byte) (func(), error) {
		return func() {
			if c.state.Load() == running || region.Revoked() {
				grant.Release()
				c.exposures.remove(region, e)
			}
		}, nil
	})
	if err == nil {
		e.Exposed = rail.Exposed{Mapping: handle, Address: r.memory.addressOf(region.Bytes()), Key: key, FreshAddress: true}
	}
	return err
}

// openWindow binds a window to the whole region. The send that tells the peer its key is queued behind the bind.
func (c *Conn) openWindow(region *rma.Region, m *Memory) (key uint32, mapping *rma.Mapping, err error) {
	if !c.domain.calls.acquire(c.stop) {
		return 0, nil, errExposeClosed
	}
	defer c.domain.calls.release()
	mapping, err = region.Map(func([]byte) (func(), error) {
		w, err := c.newWindowFor(region)
		if err == nil {
			if err = c.out.bind(w, m, region); err != nil {
				err = errors.Join(err, w.close())
			}
		}
		if err != nil {
			c.kind.counters.failures.Add(1)
		}
		key = w.key
		return func() { c.closeWindow(w, region) }, err
	})
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		c.reconnectPrivately(region, err)
	case errors.Is(err, errKeysUsed):
		c.fail(false, err)
	}
	return key, mapping, err
}

func (c *Conn) newWindowFor(region *rma.Region) (window, error) {
	if isSubregion(region) {
		return c.exposures.keys.newWindow(c.domain.card)
	}
	return c.domain.card.newWindow()
}

// closeWindow ends the peer's access to a region. If the device refuses, the queue pair is stopped. Revoke waits for that only in the
// case of a subregion, since any other region is deregistered next.
func (c *Conn) closeWindow(w window, region *rma.Region) {
	err := w.close()
	if err == nil {
		return
	}
	c.fail(true, err)
	if isSubregion(region) && c.out.stop().wait() != nil {
		region.ReleaseFailed(err)
	}
}

// reconnectPrivately ends a connection that cannot open a window on a region. Its successor needs none.
func (c *Conn) reconnectPrivately(region *rma.Region, cause error) {
	c.domain.stopSharing()
	c.fail(false, fmt.Errorf("verbs: reconnecting with a private protection domain for a region of %d bytes: %w", region.Len(), cause))
}

func (x *exposures) remove(region *rma.Region, e *exposure) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.regions[region] == e {
		delete(x.regions, region)
	}
}

// close closes all windows. The connection has ended.
func (x *exposures) close() {
	x.mu.Lock()
	x.closed = true
	x.mu.Unlock()
	x.jobs.Wait()
	x.mu.Lock()
	all := slices.Collect(maps.Values(x.regions))
	x.regions = nil
	x.mu.Unlock()
	for _, e := range all {
		e.Mapping.Release()
		if e.window != nil {
			e.window.Release()
		}
	}
	x.keys.close()
}

// inPlace returns the registration through which our HCA can access b, or nil if b has to be copied. It makes no control call.
func (c *Conn) inPlace(b []byte, access Access) *Memory {
	if c.direct == nil || len(b) == 0 || !c.usable() {
		return nil
	}
	region := c.direct.Covering(b)
	if region == nil {
		return nil
	}
	if r := c.domain.registration(region, false); r.done() && r.err == nil && r.memory.access&access == access {
		return r.memory
	}
	return nil
}
