package session

// Await does nothing.
//
// Deprecated: operations are written whether or not a caller waits for them.
func (s *Session) Await(*Op) {}

// Way returns nil and false.
//
// Deprecated: only a connection's reader reads acknowledgements.
func (s *Session) Way(*Op) (g *Generation, written bool) { return nil, false }
