package railset

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
	"railyard/wire/feature"
)

const outageLimit = 30 * time.Second

var errCut = errors.New("the cable was cut")

// end is a set with a real session. The test plays the rails, the network and the peer's set.
type end struct {
	t      *testing.T
	now    time.Duration
	set    *Set
	sess   *session.Session
	far    *session.Session // the peer's, which acknowledges what exchange brings it
	local  []paths.Address
	drains Drains
	// holdSurveys leaves Survey actions to the test.
	holdSurveys bool
	closing     bool
	actions     []Action
}

// nics returns the addresses of a host that has one NIC in each of n subnets.
func nics(host, n int) (list []paths.Address) {
	for i := range n {
		address := fmt.Sprintf("10.0.%d.%d:1", i, host)
		list = append(list, paths.Address{Kind: "tcp", Address: address, Bound: address, NIC: fmt.Sprint("eth", i),
			Subnet: netip.PrefixFrom(paths.IP(address), 24)})
	}
	return list
}

func pathOf(i int) paths.Path {
	return paths.Path{Local: nics(1, i+1)[i].Bound, Remote: nics(2, i+1)[i].Address}
}

func report(t *testing.T, serial uint64, addresses []paths.Address) []byte {
	b, err := (&paths.Survey{Addresses: addresses, Serial: serial}).Encode(nil)
	require.NoError(t, err)
	return b
}

func newEnd(t *testing.T, opener bool, features feature.Set, local []paths.Address) *end {
	newSession := func(opener bool) *session.Session {
		s, err := session.New(session.Config{Opener: opener}, rma.NewTable(rand.NewChaCha8([32]byte{}), 1))
		require.NoError(t, err)
		s.SetProtocol(feature.Protocol{Version: wire.Version, Features: features})
		s.SetPeerLimits(s.Config().Window, s.Config().MaxMessage)
		return s
	}
	e := &end{t: t, now: time.Second, sess: newSession(opener), far: newSession(!opener), local: local}
	e.set = New(e.now, Config{Peer: "10.0.0.2:1", OutageLimit: outageLimit})
	return e
}

// newOpener returns an opener whose rails are all up.
func newOpener(t *testing.T, features feature.Set, local, remote []paths.Address) *end {
	e := newEnd(t, true, features, local)
	e.open(remote)
	for id := range e.set.IDs() {
		e.connect(id)
	}
	e.actions = nil
	return e
}

// open plays the first handshake on the first NIC.
func (e *end) open(remote []paths.Address) {
	p := pathOf(0)
	e.step(Located{Address: p.Remote, Dial: paths.Dial{Kind: "tcp", From: p.Local, To: p.Remote}})
	e.step(AnswerReceived{Hello: &wire.Hello{First: true}, Answer: &wire.Answer{Device: p.Remote, Paths: report(e.t, 1, remote)}})
}

// newAcceptor returns an acceptor with n rails that are up.
func newAcceptor(t *testing.T, n int) *end {
	e := newEnd(t, false, feature.All(), nics(1, n))
	e.step(HelloReceived{Hello: &wire.Hello{First: true}})
	e.step(ConfirmReceived{Report: report(t, 1, nics(2, n))})
	for i := range n {
		e.step(Accepted{Rail: wire.RailID(i), Path: pathOf(i), Message: &rail.Accepted{}})
		e.connect(wire.RailID(i))
	}
	e.actions = nil
	return e
}

// step does what an owner does with an event.
func (e *end) step(event Event) {
	for events := []Event{event}; len(events) > 0; events = events[1:] {
		for _, action := range e.set.Step(e.now, e.set.Observe(e.now, e.sess, e.closing), events[0]) {
			e.actions = append(e.actions, action)
			switch a := action.(type) {
			case LaneAction:
				a.Apply(e.now, e.sess)
			case Survey:
				if !e.holdSurveys {
					events = append(events, e.survey(a))
				}
			}
		}
		if e.set.Outdated(e.now, e.sess) {
			events = append(events, LanesChanged{})
		}
	}
}

func (e *end) survey(request Survey) Surveyed {
	t := request.Topology(e.drains.Mark(e.local), func(string) []string { return nil }, func(string) bool { return false })
	return Surveyed{Topology: t}
}

// pass lets time go by, with a tick at each deadline.
func (e *end) pass(d time.Duration) {
	until := e.now + d
	for at := e.set.Deadline(); at != 0 && at <= until; at = e.set.Deadline() {
		e.now = at
		e.step(Tick{})
		require.NotEqual(e.t, at, e.set.Deadline(), "a tick must move the deadline")
	}
	e.now = until
}

func (e *end) connect(id wire.RailID) {
	g := e.sess.Lane(id).NextGeneration()
	require.NotNil(e.t, e.sess.Lane(id).Attach(e.now, g, nil))
	require.NotNil(e.t, e.far.Lane(id).Attach(e.now, g, nil))
	e.step(RailJoined{id})
	e.step(LanesChanged{})
}

func (e *end) cut(id wire.RailID) {
	g := e.sess.Lane(id).Current()
	e.sess.Lost(e.now, g, errCut)
	e.step(RailBroke{&rail.Broke{Rail: id, Generation: g.ID, Carried: true, Failure: supervision.Failure{Err: errCut}}})
}

// sendData puts a message in flight, and returns the rail that carries it and the bytes that the peer has yet to read.
func (e *end) sendData() (wire.RailID, []byte) {
	name := e.sess.Intern("target")
	require.NoError(e.t, e.sess.Send(e.now, &session.Message{Target: name, Type: name, Payload: []byte("payload")}))
	for id := range e.set.IDs() {
		if b := e.write(e.sess.Lane(id).Current()); bytes.Contains(b, []byte("payload")) {
			return id, b
		}
	}
	panic("no rail carries the message")
}

// acknowledge delivers what sendData has written, and brings the acknowledgement back.
func (e *end) acknowledge(id wire.RailID, written []byte) {
	far := e.far.Lane(id).Current()
	e.read(far, written)
	e.now += 10 * time.Millisecond
	e.far.Tick(e.now)
	e.read(e.sess.Lane(id).Current(), e.write(far))
}

func (e *end) write(g *session.Generation) (b []byte) {
	var out rma.Gather
	for g.Fill(e.now, &out) {
		require.True(e.t, g.Capture())
		b = append(b, bytes.Join(out.Bufs, nil)...)
		require.NoError(e.t, g.Wrote(e.now, &out, out.Size()))
	}
	return b
}

func (e *end) read(g *session.Generation, b []byte) {
	var in rma.Scatter
	require.NoError(e.t, g.Want(e.now, &in))
	deliveries, err := g.Got(e.now, &in, copy(slices.Collect(in.Buffers())[0], b))
	for ; g.Paused(); deliveries, err = g.Resume(e.now) {
		g.Work()
	}
	for ; len(deliveries) > 0; deliveries, err = g.Delivered(e.now) {
		require.NoError(e.t, err)
	}
	require.NoError(e.t, err)
}

func (e *end) receive(m *wire.Devices) { e.step(MessageReceived{m}) }

func (e *end) status() []rail.Status { return e.set.Status(e.now, e.sess) }

// drain begins a drain, as a node does.
func (e *end) drain(name string, force bool) *Drain {
	e.drains, _ = e.drains.With([]string{name}, force)
	e.step(Resurvey{})
	return NewDrain([]string{name}, force)
}

func (e *end) check(d *Drain) (bool, error) { return d.Check(e.now, e.set.Snapshot(), e.drains) }

// taken removes the recorded actions of one type, and returns them.
func taken[A Action](e *end) (list []A) {
	var others []Action
	for _, action := range e.actions {
		if a, ok := action.(A); ok {
			list = append(list, a)
		} else {
			others = append(others, action)
		}
	}
	e.actions = others
	return list
}

// told returns the rails that were sent a message of one type.
func told[M any](e *end) (rails []wire.RailID) {
	for _, tell := range taken[Tell](e) {
		if _, ok := tell.Message.(M); ok {
			rails = append(rails, tell.Rail)
		}
	}
	return rails
}

// sent returns the messages to the peer that match.
func sent(e *end, matches func(*wire.Devices) bool) (list []*wire.Devices) {
	for _, s := range taken[Send](e) {
		if matches(s.Message) {
			list = append(list, s.Message)
		}
	}
	return list
}

func isConfirmation(m *wire.Devices) bool { return m.GetVacated() != 0 }
