package endpoint

import (
	"slices"

	"railyard/rail"
)

// InUse reports whether a region, or an operation that has started and not completed, shares a byte with buf. It visits every
// open operation.
func (m *Manager) InUse(buf []byte) bool {
	endpoints := m.peers.listAll()
	return m.regions.Overlaps(buf) || slices.ContainsFunc(endpoints, func(e *Endpoint) bool { return e.uses(buf) })
}

func (e *Endpoint) uses(buf []byte) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.ops.uses(buf)
}

// Kind returns the transport of that name, or nil.
func (m *Manager) Kind(name string) rail.Kind { return m.cfg.Kinds[name] }
