package endpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/session"
	"railyard/internal/feature"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/rma"
	"railyard/wire"
)

// listen takes connections at one device until the listener closes. device is its address as peers are told.
func (m *Manager) listen(l rail.Listener, device string) {
	for {
		conn, err := l.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || m.closing.Load() {
				return
			}
			m.log.Warn("accept failed; retrying", zap.String("address", l.Addr()), zap.Error(err))
			select {
			case <-time.After(50 * time.Millisecond):
				continue
			case <-m.stop:
				return
			}
		}
		if !m.admit(conn) {
			m.track(conn.Close)
			continue
		}
		m.track(func() {
			defer m.dismiss(conn)
			err := safely(func() error { return m.serve(conn, device) })
			m.judgeCaller(conn, err)
			if err != nil {
				conn.Close()
				m.report(conn, err)
			}
		})
	}
}

// admit counts a connection whose handshake is not done; beyond the bounds another one makes room.
func (m *Manager) admit(conn rail.Conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closing.Load() {
		return false
	}
	if host := hostOf(conn.RemoteAddr()); m.failures.Barred(host, m.now()) {
		if m.kept++; m.kept&(m.kept-1) == 0 { // a line at 1, 2, 4, 8, …
			m.log.Warn("too many failed handshakes from a host; temporarily dropping its connections",
				zap.String("host", host), zap.Uint64("calls so far, of all such hosts", m.kept))
		}
		return false
	}
	if dropped := m.pending.Add(conn, hostOf(conn.RemoteAddr()), m.cfg.MaxPending); dropped != nil {
		dropped.Kill()                                          // its handshake ends, and closes it
		if m.turnedAway++; m.turnedAway&(m.turnedAway-1) == 0 { // a line at 1, 2, 4, 8, …
			m.log.Warn("too many pending handshakes; dropping the oldest",
				zap.Int("MaxPending", m.cfg.MaxPending), zap.Uint64("dropped", m.turnedAway))
		}
	}
	return true
}

func (m *Manager) dismiss(conn rail.Conn) {
	m.mu.Lock()
	m.pending.Remove(conn)
	m.mu.Unlock()
}

// report makes one line of a handshake that failed.
func (m *Manager) report(conn rail.Conn, err error) {
	if m.closing.Load() {
		return
	}
	if errors.Is(err, errHungUp) { // it only wanted to know who is here
		m.log.Debug("client disconnected before its hello", zap.String("from", conn.RemoteAddr()))
		return
	}
	var refused *RefusedError
	if errors.As(err, &refused) && !refused.stranger() {
		m.log.Debug("rail refused", zap.String("from", conn.RemoteAddr()), zap.Error(err))
		return
	}
	m.caution("connection closed: invalid handshake", zap.String("from", conn.RemoteAddr()),
		zap.String("at", conn.LocalAddr()), zap.Error(err))
}

// serve is the acceptor's handshake. Nothing changes before the dialer has echoed our nonce and proved the secret.
func (m *Manager) serve(conn rail.Conn, device string) error {
	if err := m.hush(conn); err != nil {
		return err
	}
	limit := time.Now().Add(m.cfg.HandshakeTimeout)
	if err := conn.SetDeadline(limit); err != nil {
		return err
	}
	greeted := m.now()
	g, err := m.greet(conn)
	if err != nil {
		return err
	}
	h := &wire.Hello{}
	if err := wire.ReadHandshake(conn, wire.KindHello, h); err != nil {
		return wordless(err)
	}
	if !session.Echoes(g.challenge, h) {
		return errNoEcho
	}
	ctx, done := context.WithDeadline(m.ctx, limit)
	defer done()
	a := &acceptance{m: m, c: g.challenge, channel: g.channel, h: h, conn: conn, device: device, greeted: greeted}
	return a.run(ctx)
}

// errNoEcho: a hello to another challenge than ours.
var errNoEcho = errors.New("hello does not echo the challenge (stale or forged)")

// wordless marks the end of the stream as that of a caller that says nothing.
func wordless(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return join(errHungUp, err)
	}
	return err
}

// errHungUp: a caller that says nothing, as one that asks who answers at an address.
var errHungUp = errors.New("closed without sending data")

// acceptance is one hello being answered.
type acceptance struct {
	m    *Manager
	c    *wire.Challenge
	h    *wire.Hello
	conn rail.Conn
	// channel is what encrypts the connection; nil: nothing does.
	channel *channel
	// device is where it came in.
	device string
	// key is the session's; proof that of the proofs on this connection.
	key, proof []byte
	e          *Endpoint
	// greeted is when we challenged it. The hello proves that its sender lived after that, and no more.
	greeted time.Duration
}

func (a *acceptance) run(ctx context.Context) error {
	m, h := a.m, a.h
	if reason := a.insecure(); reason != "" {
		return a.refuse(wire.RefusalCode_INSECURE, reason)
	}
	if err := a.authenticate(); err != nil {
		return err
	}
	if code, reason := a.check(); code != wire.RefusalCode_OK {
		return a.refuse(code, reason)
	}
	if a.isProbe() {
		return a.answerProbe()
	}
	e, code, reason := a.endpoint(ctx)
	if code != wire.RefusalCode_OK {
		return a.refuse(code, reason)
	}
	if e.downgrades(a.conn, a.channel) {
		return a.refuse(wire.RefusalCode_INSECURE, "plaintext rail in an encrypted session")
	}
	a.e = e
	serial, why := e.admitRail(a.path(), h.GetFirst())
	if why != nil {
		return a.refuse(wire.RefusalCode_LIMIT, why.Error())
	}
	id, g := wire.RailID(h.GetRail()), wire.Generation(h.GetGeneration())
	ok := false
	e.look(func() { ok = e.over() == nil && e.s.Lane(id).Reserve(g) })
	if !ok {
		return a.refuse(wire.RefusalCode_STALE_GENERATION, fmt.Sprintf("generation %d of rail %d is not the newest", g, id))
	}
	if err := e.fenceOlder(ctx, id, g); err != nil {
		return err
	}
	if err := a.answer(); err != nil {
		return err
	}
	if err := a.hearConfirm(); err != nil {
		return err
	}
	if err := a.conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	l := e.newLink(id, g, session.Checksums(a.c, h))
	m.dismiss(a.conn) // it is the rail's from here on: a shutdown must not kill it as an unfinished handshake
	if !e.acceptRail(id, a.path(), serial, &rail.Accepted{Generation: g, Conn: a.conn, Link: l}) {
		return e.Err()
	}
	return nil
}

// authenticate finds the session's key and checks the proof; a stranger hears nothing.
func (a *acceptance) authenticate() error {
	m, h := a.m, a.h
	e := m.bySession(h.GetSession())
	key, ended := m.hasEnded(h.GetSession())
	switch {
	case e != nil:
		e.mu.Lock()
		a.key = e.hs.key
		e.mu.Unlock()
	case ended:
		a.key = key
	case h.GetFirst() && len(m.cfg.Secret) == 0 && len(h.GetToken()) < 16:
		return a.unauthentic("the dialer has a secret and this node has none (set the same Config.Secret on both)")
	default:
		a.key = session.Key(m.cfg.Secret, h.GetToken(), h.GetSession())
		if len(m.cfg.AcceptSecret) > 0 && !a.proves(a.key) {
			a.key = session.Key(m.cfg.AcceptSecret, nil, h.GetSession())
		}
	}
	a.proof = a.channel.proof(a.key)
	if len(m.cfg.Secret) == 0 && !h.GetFirst() && e == nil && !ended {
		return nil // a join to a session of an earlier life: refused below, without a proof on either side
	}
	if !a.proves(a.key) {
		return a.unauthentic("hello failed authentication (check that the secrets match)")
	}
	return nil
}

// proves reports whether the hello was signed with this session key.
func (a *acceptance) proves(key []byte) bool {
	return session.SameProof(a.h.GetMac(), session.HelloProof(a.channel.proof(key), a.c, a.h))
}

func (a *acceptance) unauthentic(reason string) error {
	return &RefusedError{Peer: a.h.GetNode(), Code: wire.RefusalCode_UNAUTHENTIC, Reason: reason}
}

// check looks at what needs no session.
func (a *acceptance) check() (wire.RefusalCode, string) {
	m, h := a.m, a.h
	switch {
	case h.GetVersion() < 1:
		return wire.RefusalCode_VERSION, "version 0"
	case h.GetVersion() > wire.Version:
		return wire.RefusalCode_VERSION, fmt.Sprintf("the dialer uses wire version %d; this node supports up to %d",
			h.GetVersion(), wire.Version)
	case h.GetTarget() != "" && h.GetTarget() != m.address:
		return wire.RefusalCode_WRONG_NODE, "this is node " + m.address
	case len(h.GetTargetIncarnation()) > 0 && !bytes.Equal(h.GetTargetIncarnation(), m.incarnation[:]):
		return wire.RefusalCode_WRONG_NODE, "this node has restarted"
	case h.GetNode() == "" || h.GetNode() == m.address:
		return wire.RefusalCode_WRONG_NODE, "the hello comes from this node's own address; " + sharedAddressAdvice
	case m.closing.Load():
		return wire.RefusalCode_SHUTTING_DOWN, "shutting down"
	case h.GetRail() >= maxRails:
		return wire.RefusalCode_LIMIT, fmt.Sprintf("at most %d rails between two nodes", maxRails)
	}
	return wire.RefusalCode_OK, ""
}

// endpoint finds the session that the hello belongs to, or opens it.
func (a *acceptance) endpoint(ctx context.Context) (*Endpoint, wire.RefusalCode, string) {
	m, h := a.m, a.h
	incarnation, err := wire.ParseNodeID(h.GetIncarnation())
	if err != nil {
		return nil, wire.RefusalCode_WRONG_NODE, err.Error()
	}
	for range maxTurns {
		ours, old := m.bySession(h.GetSession()), m.peer(h.GetNode())
		switch a.judge(ours, old) {
		case session.Joins:
			if ours.address != h.GetNode() {
				return nil, wire.RefusalCode_UNKNOWN_SESSION, "the session belongs to another node"
			}
			return ours, wire.RefusalCode_OK, ""
		case session.Opens:
			e, err := m.create(ctx, h.GetNode(), false, func(e *Endpoint) { a.adopt(e) })
			switch {
			case errors.Is(err, errPeerExists):
				continue // somebody else's has just been made
			case errors.Is(err, rma.ErrShutdown):
				return nil, wire.RefusalCode_SHUTTING_DOWN, "shutting down"
			case err != nil:
				return nil, wire.RefusalCode_LIMIT, err.Error()
			}
			return e, wire.RefusalCode_OK, ""
		case session.Replaces:
			old.replaced(incarnation)
		case session.Yields:
			old.yieldRails()
			return old, wire.RefusalCode_OK, ""
		case session.Busy:
			return nil, wire.RefusalCode_BUSY, "this node opens the session"
		case session.Stale:
			return nil, wire.RefusalCode_BUSY, "another session was established during this handshake"
		case session.Alive:
			old.probeRails()
			return nil, wire.RefusalCode_OLD_SESSION_ALIVE, "the earlier session with this address is still alive; " + sharedAddressAdvice
		case session.Unknown:
			return nil, wire.RefusalCode_UNKNOWN_SESSION, "unknown or closed session"
		}
	}
	return nil, wire.RefusalCode_BUSY, "too many concurrent attempts to open a session"
}

// maxTurns bounds how often a first hello may find another session made meanwhile.
const maxTurns = 8

// judge decides what the hello means. Where our own attempt yields, its session is the peer's from here on.
func (a *acceptance) judge(ours, old *Endpoint) session.Verdict {
	m, h := a.m, a.h
	id := [wire.SessionSize]byte(h.GetSession())
	_, ended := m.hasEnded(id[:])
	st := session.Standing{Ours: ours != nil, First: h.GetFirst(), Ended: ended, There: old != nil, Lower: m.address < h.GetNode()}
	if old == nil {
		return st.Judge()
	}
	old.mu.Lock()
	defer old.unlock()
	if old.life.ended() { // it is just being taken out of the books
		st.There = false
		return st.Judge()
	}
	st.Agreed, st.Opener, st.Said, st.Silent = old.hs.agreed, old.hs.opener, old.hs.said, old.s.Silent()
	st.Fresh = a.greeted > old.hs.agreedAt
	v := st.Judge()
	if v == session.Yields {
		m.rekey(old, id)
		a.adopt(old)
	}
	return v
}

// replaced ends the epoch: its peer has opened another.
func (e *Endpoint) replaced(by wire.NodeID) {
	e.mu.Lock()
	cause := rma.ErrPeerRestarted
	if e.hs.incarnation == by {
		cause = rma.ErrEndpointDown
	}
	e.mu.Unlock()
	e.end(fmt.Errorf("node %s opened a new session: %w", e.address, cause))
}

// adopt makes the endpoint's session the peer's. Called with the endpoint's lock held, or before others see it.
func (a *acceptance) adopt(e *Endpoint) {
	e.hs.opener = false
	e.hs.id = [wire.SessionSize]byte(a.h.GetSession())
	e.hs.key, e.hs.agreed, e.hs.agreedAt = a.key, true, a.m.now()
	e.secured = a.channel != nil
	e.hs.incarnation, e.hs.peerName = wire.NodeID(a.h.GetIncarnation()), a.h.GetName()
	e.s.Yield()
	e.s.SetProtocol(feature.Agree(a.c, a.h))
	e.s.SetPeerLimits(a.h.GetWindow(), a.h.GetMaxMessage())
}

func (a *acceptance) refuse(code wire.RefusalCode, reason string) error {
	answer := &wire.Answer{Code: code, Reason: reason, Node: a.m.address, Incarnation: a.m.incarnation[:], Nonce: a.h.GetNonce()}
	answer.Mac = session.AnswerProof(a.proof, a.c, a.h, answer)
	if err := writeHandshake(a.conn, wire.KindAnswer, answer); err != nil {
		return err
	}
	linger(a.conn)
	return &RefusedError{Peer: a.h.GetNode(), Code: code, Reason: reason}
}

// linger waits for the peer to hang up, so that killing the connection does not overtake our last words.
func linger(conn rail.Conn) {
	if err := conn.SetDeadline(time.Now().Add(500 * time.Millisecond)); err != nil {
		return
	}
	var b [1]byte
	_, _ = conn.Read(b[:]) // whatever ends it
}

func (a *acceptance) answer() error {
	e := a.e
	list, err := wire.RetiredOf(a.h.GetFenced())
	if err != nil {
		return err
	}
	var union []wire.Retired
	var cfg session.Config
	local := e.m.nics.Snapshot()
	err = errBroken // where this has a bug
	e.locked(func(now time.Duration) {
		cfg = e.s.Config()
		union, err = e.s.ExchangeFenced(now, list)
	})
	if err != nil {
		return err
	}
	answer := &wire.Answer{
		Code: wire.RefusalCode_OK, Node: a.m.address, Incarnation: a.m.incarnation[:], Name: a.m.cfg.Name,
		Nonce: a.h.GetNonce(), Session: a.h.GetSession(), Epoch: a.h.GetEpoch(), Devices: local.Devices,
		Serial: local.Serial, Device: a.device, Paths: e.helloReceived(a.h, a.conn.RemoteAddr(), local.Serial),
		Fenced: wire.FencedOf(union), Window: cfg.Window, MaxMessage: cfg.MaxMessage,
	}
	answer.Mac = session.AnswerProof(a.proof, a.c, a.h, answer)
	return writeHandshake(a.conn, wire.KindAnswer, answer)
}

func (a *acceptance) hearConfirm() error {
	confirm := &wire.Confirm{}
	if err := wire.ReadHandshake(a.conn, wire.KindConfirm, confirm); err != nil {
		return err
	}
	if !session.SameProof(confirm.GetMac(), session.ConfirmProof(a.proof, a.c, a.h, confirm)) {
		return a.unauthentic("confirmation failed authentication")
	}
	if feature.Agree(a.c, a.h).Features.Has(feature.Roles) { // otherwise the proof does not cover it
		a.e.confirmReceived(confirm.GetPaths())
	}
	list, err := wire.RetiredOf(confirm.GetFenced())
	if err != nil {
		return err
	}
	err = errBroken // where this has a bug
	a.e.locked(func(now time.Duration) { _, err = a.e.s.ExchangeFenced(now, list) })
	return err
}

// path returns the path of the connection being accepted. Its remote end is the address that the opener is bound to.
func (a *acceptance) path() paths.Path {
	local, pinned := a.m.nics.Arrival(a.conn.LocalAddr())
	return paths.Path{Pair: paths.Pair{Local: local, Remote: a.h.GetLocal()}, PinLocal: pinned, PinRemote: a.h.GetPinned()}
}
