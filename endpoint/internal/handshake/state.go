package handshake

import (
	"time"

	"railyard/endpoint/session"
	"railyard/internal/base/peerclock"
	"railyard/wire"
	"railyard/wire/feature"
)

// SessionID identifies a session. The opener chooses it at random.
type SessionID = [wire.SessionSize]byte

// tokenSize is the length of the random value that takes the place of a secret.
const tokenSize = 32

// State identifies a session and its peer. The node that opens the session is its opener, and dials all its rails.
//
//	zero ── Open ──► opening ── the peer answers ──► agreed, as opener
//	  │                 │
//	  └─────────────────┴── the peer's first Hello ─► agreed, as acceptor
//
// Owner: the endpoint's lock. Invariant: nothing changes once the state is agreed.
type State struct {
	opener bool
	id     SessionID
	key    []byte // proves that a connection belongs to the session
	token  []byte // the first Hello carries it if the nodes have no secret, and the key is derived from it
	// helloSent is set once our first Hello is on its way, so that the peer may already have accepted our session.
	helloSent bool

	agreed    bool
	agreedAt  time.Duration
	encrypted bool // the first connection used TLS, so no later one that could may do without

	peerIncarnation wire.NodeID
	peerName        string
	peerClock       *peerclock.Offset // set once the state is agreed
}

// Open begins a new session, with this node as its opener. peer is the process that is expected to answer.
func (s *State) Open(secret []byte, peer wire.NodeID) {
	*s = State{opener: true, id: SessionID(randomBytes(wire.SessionSize)), peerIncarnation: peer}
	if len(secret) == 0 {
		s.token = randomBytes(tokenSize)
	}
	s.key = session.Key(secret, s.token, s.id[:])
}

// Opener reports whether this node opened the session.
func (s *State) Opener() bool { return s.opener }

// ID returns the session's ID.
func (s *State) ID() SessionID { return s.id }

// Key returns the key of the session's proofs.
func (s *State) Key() []byte { return s.key }

// Agreed reports whether a first Hello has been accepted, by either end.
func (s *State) Agreed() bool { return s.agreed }

// Encrypted reports whether the session was agreed inside TLS.
func (s *State) Encrypted() bool { return s.encrypted }

// PeerIncarnation identifies the peer's process.
func (s *State) PeerIncarnation() wire.NodeID { return s.peerIncarnation }

// PeerName returns the peer's display name, which may be empty.
func (s *State) PeerName() string { return s.peerName }

// PeerClock returns the offset of the peer's clock, or nil until the state is agreed.
func (s *State) PeerClock() *peerclock.Offset { return s.peerClock }

// offsetFrom starts with the peer's reading in a handshake, which precedes all its messages. No proof covers it: it only affects the
// deadlines that actors see, and is measured again if it shortens them.
func offsetFrom(reading int64) *peerclock.Offset {
	o := new(peerclock.Offset)
	if reading > 0 {
		o.Delay(peerclock.Time(reading), peerclock.Now())
	}
	return o
}

// expect records which process has answered a dial, and the secret to prove to it. Until the session is agreed, a restarted peer is as good
// as the original.
func (s *State) expect(incarnation wire.NodeID, name string, secret []byte) {
	if !s.agreed {
		s.peerIncarnation, s.peerName, s.key = incarnation, name, session.Key(secret, s.token, s.id[:])
	}
}

// identify fills in the fields by which a Hello names the session, and notes that the Hello is about to be sent.
func (s *State) identify(h *wire.Hello) {
	id := s.id // a copy, since the Hello is used outside the lock
	h.Session, h.First = id[:], !s.agreed
	if h.First {
		h.Token = s.token
	}
	s.helloSent = true
}

// agree records that the peer has accepted our session. Only the first Answer counts.
func (s *State) agree(now time.Duration, core *session.Session, g Greeting, h *wire.Hello, a *wire.Answer) {
	if s.agreed {
		return
	}
	s.agreed, s.agreedAt, s.encrypted = true, now, g.encrypted()
	core.SetProtocol(feature.Agree(g.Challenge, h))
	core.SetPeerLimits(a.GetWindow(), a.GetMaxMessage())
	core.SetPeerWindowSize(a.GetFirstWindow())
	s.peerClock = offsetFrom(a.GetClock())
}

// adopt takes on the session that the peer's Hello opens, in place of any that this node had begun to open.
func (s *State) adopt(now time.Duration, core *session.Session, g Greeting, h *wire.Hello, key []byte) {
	*s = State{
		id: SessionID(h.GetSession()), key: key, agreed: true, agreedAt: now, encrypted: g.encrypted(),
		peerIncarnation: wire.NodeID(h.GetIncarnation()), peerName: h.GetName(), peerClock: offsetFrom(h.GetClock()),
	}
	core.Yield()
	core.SetProtocol(feature.Agree(g.Challenge, h))
	core.SetPeerLimits(h.GetWindow(), h.GetMaxMessage())
	core.SetPeerWindowSize(h.GetFirstWindow())
}

// snapshot returns a copy of an endpoint's state, for use outside its lock.
func snapshot(e Endpoint) (s State) {
	_ = e.Locked(func(v View) error { // a copy cannot fail
		s = *v.State
		return nil
	})
	return s
}
