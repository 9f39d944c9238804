package replica

import "errors"

// A writer token orders client connections: tokenBit | epoch<<32 | n, with n >= 1. Every record carries the newest token in Header.ID,
// so a later primary still rejects the writes of a connection that a newer one has superseded.
const tokenBit = 1 << 63

// ErrFenced is the result of a write from a connection that a newer one has superseded. The write was not applied.
var ErrFenced = errors.New("a newer connection has written to the volume")

// tokenAfter returns a token above all those issued up to epoch, and below all later ones.
func tokenAfter(epoch uint64) uint64 { return tokenBit | (epoch+1)<<32 }

// fenced reports whether w comes from a superseded connection.
func (m *Member) fenced(w Write) bool { return w.Writer != 0 && !w.Shared && w.Writer < m.state.Writer }

// recordID returns the Header.ID of the record for w.
func (m *Member) recordID(w Write) uint64 {
	if m.legacy() {
		return w.Op
	}
	return max(tokenBit, m.state.Writer, w.Writer)
}

// noteWriter takes the token of a record into the state, and reports whether that changed it.
func (m *Member) noteWriter(h Header) bool {
	token := h.ID
	if token&tokenBit == 0 { // a version 1 primary does not say who wrote
		token = tokenAfter(h.Epoch)
	}
	changed := token != m.state.Writer
	m.state.Writer = token
	return changed
}
