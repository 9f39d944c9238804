package request

import "sync"

// Hops records to which nodes this one has forwarded the requests of which others. It has no entry for each request, because replies do
// not pass through this node. An entry lasts until the session with either node ends.
type Hops[C HopCarrier] struct {
	mu     sync.Mutex
	lastID uint64
	open   map[hopKey]hop[C]
}

// HopCarrier is the Carrier that all requests of a hop share.
type HopCarrier interface {
	Carrier
	// Ending reports whether its session takes no new requests.
	Ending() bool
}

type hopKey struct {
	caller, next string
	retired      uint64 // the hop's id once its session is ending, and otherwise 0
}

type hop[C Carrier] struct {
	id      uint64
	carrier C
}

// Loss is what a caller's node has to be told about a hop.
type Loss struct {
	Caller string
	ID     uint64
}

// Use returns the hop from a caller's node to the next one, and the carrier for the message. fresh is used if there is none yet.
func (h *Hops[C]) Use(caller, next string, fresh C) (Hop, C) {
	h.mu.Lock()
	defer h.mu.Unlock()
	found, ok := h.open[hopKey{caller, next, 0}]
	if ok && found.carrier.Ending() { // the request is for the next session, and must outlive this one
		h.open[hopKey{caller, next, found.id}], ok = found, false
	}
	if !ok {
		if h.open == nil {
			h.open = make(map[hopKey]hop[C])
		}
		h.lastID++
		found = hop[C]{h.lastID, fresh}
		h.open[hopKey{caller, next, 0}] = found
	}
	return Hop{found.id, next}, found.carrier
}

// Lead reports whether some hop leads through a session.
func (h *Hops[C]) Lead(s Session) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, found := range h.open {
		if found.carrier.Session() == s {
			return true
		}
	}
	return false
}

// Unreachable forgets the hops to an address at which no session was opened. Each of their messages is reported as undelivered.
func (h *Hops[C]) Unreachable(next string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, found := range h.open {
		if key.next == next && found.carrier.Session() == nil {
			delete(h.open, key)
		}
	}
}

// SessionEnded returns the hops that were lost with a session. It forgets those of the session's own node, which adopts them.
func (h *Hops[C]) SessionEnded(s Session) (lost []Loss) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, found := range h.open {
		switch {
		case key.caller == s.Address():
		case found.carrier.Session() == s:
			lost = append(lost, Loss{key.caller, found.id})
		default:
			continue
		}
		delete(h.open, key)
	}
	return lost
}
