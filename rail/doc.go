// Package rail implements rails: supervised connections between one local and one remote NIC.
//
// Applications use:
//
//   - [TCP], [Card], [Verbs] and each [BindingOption], to select NICs, and [Discover] to list them;
//   - [Events], [Event] and [Status], to monitor rails;
//   - [HealthConfig], to tune failure detection.
//
// A custom transport implements [Kind] and [Conn]. The other names connect this package to package endpoint.
//
// # Life cycle
//
//	connecting ──► up ──► suspect ──► down ──► probation ──► up
//	                ▲        │          ▲          │
//	                └────────┘          └──────────┘
//
// The endpoint spawns one rail actor per path. Its child, the transport actor, owns one connection, called a generation. When that
// fails, the transport panics with a *supervision.Failure, and the rail consults the policy and redials or stops. Dials,
// handshakes and closes run in goroutines that [Config.Track] counts.
//
// # Invariants
//
//   - At most one generation of a rail carries traffic. A replacement takes over only after the session has fenced the old one.
//   - Generation numbers only increase, and each joined generation is reported lost exactly once.
//   - Each failure yields one actor.SupervisorEvent and one [Broke] message. Errors while stopping are ignored.
//   - No lock is held while a message is sent.
package rail
