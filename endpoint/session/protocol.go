package session

import "railyard/internal/feature"

// SetProtocol records what the session's first handshake agreed on.
func (s *Session) SetProtocol(p feature.Protocol) { s.protocol = p }

// Protocol returns what was agreed on, or the zero value before the first handshake.
func (s *Session) Protocol() feature.Protocol { return s.protocol }

// Has reports whether both ends have the features.
func (s *Session) Has(f feature.Set) bool { return s.protocol.Features.Has(f) }
