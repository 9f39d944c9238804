//go:build linux && amd64 && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"railyard/rail"
	"railyard/rma"
)

// exposures holds the regions that one connection's peer may access.
type exposures struct {
	// active is held shared during Expose, so that the connection can wait for it before it destroys the queue pair.
	active sync.RWMutex

	mu      sync.Mutex
	windows map[*rma.Region]rail.Exposed
}

// Expose implements rail.OneSided.
func (c *Conn) Expose(region *rma.Region) (rail.Exposed, error) {
	c.exposures.active.RLock()
	defer c.exposures.active.RUnlock()
	if c.usable() {
		r := c.domain.registration(region, true)
		select {
		case <-r.ready:
			return c.expose(region, r)
		case <-c.stop:
		}
	}
	return rail.Exposed{}, fmt.Errorf("verbs: a region cannot be registered: %w", ErrClosed)
}

// Spend implements rail.OneSided. No key needs to be spent, because addresses are never reused.
func (c *Conn) Spend() error {
	if !c.usable() {
		return fmt.Errorf("verbs: cannot retire a remote key: %w", ErrClosed)
	}
	return nil
}

// usable reports whether the queue pair is connected and the connection has not ended.
func (c *Conn) usable() bool { return c.out.wired.Load() && c.state.Load() == running }

// expose gives the peer access to a registered region.
func (c *Conn) expose(region *rma.Region, r *registration) (e rail.Exposed, err error) {
	if r.err != nil {
		return e, r.err
	}
	e = rail.Exposed{Mapping: r.mapping, Address: r.memory.Address(), Key: r.memory.Key(), FreshAddress: true}
	if !c.domain.shared {
		return e, nil
	}
	x := &c.exposures
	x.mu.Lock()
	defer x.mu.Unlock()
	if bound, ok := x.windows[region]; ok {
		return bound, nil
	}
	e.Mapping, err = region.Map(func([]byte) (func(), error) {
		w, err := c.bindWindow(region, r.memory)
		e.Key = w.key
		return func() { c.closeWindow(region, w) }, err
	})
	if err != nil {
		return rail.Exposed{}, err
	}
	if x.windows == nil {
		x.windows = make(map[*rma.Region]rail.Exposed)
	}
	x.windows[region] = e
	return e, nil
}

// bindWindow opens a window on the whole region. The send that tells the peer its key is queued behind the bind.
func (c *Conn) bindWindow(region *rma.Region, m *Memory) (window, error) {
	w, err := c.domain.card.newWindow()
	if err == nil {
		if err = c.out.bind(w, m, region); err != nil {
			err = errors.Join(err, w.close())
		}
	}
	if err != nil {
		c.kind.counters.failures.Add(1)
	}
	if errors.Is(err, errors.ErrUnsupported) { // mlx5 binds at most 2 GiB
		c.domain.withdraw(true)
		c.fail(false, fmt.Errorf("verbs: reconnecting with a private protection domain for a region of %d bytes: %w", region.Len(), err))
	}
	return w, err
}

func (c *Conn) closeWindow(region *rma.Region, w window) {
	if err := w.close(); err != nil {
		c.fail(true, err)
	}
	c.exposures.mu.Lock()
	defer c.exposures.mu.Unlock()
	delete(c.exposures.windows, region)
}

// close closes all windows. The connection has ended, and its writer has returned.
func (x *exposures) close() {
	x.active.Lock()
	defer x.active.Unlock()
	x.mu.Lock()
	all := slices.Collect(maps.Values(x.windows))
	x.mu.Unlock()
	for _, e := range all {
		e.Mapping.Release()
	}
}

// inPlace returns the registration through which our HCA can access b, or nil if b has to be copied.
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
