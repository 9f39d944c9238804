package actors_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
)

// scene is two connected nodes. Whatever node a achieves at node b shows in the region, or in the count of runs.
type scene struct {
	t       *testing.T
	cluster *actorstest.Cluster
	a, b    *actorstest.Node
	e       *endpoint.Endpoint
	region  *rma.Region
	sink    *actor.PID
	runs    atomic.Int64
}

// unknownToB is a message, and the serializer for it that only node a has.
type unknownToB struct{}

func (unknownToB) Name() string                       { return "unknown" }
func (unknownToB) Encode(any) ([]byte, error)         { return nil, nil }
func (unknownToB) Decode(string, []byte) (any, error) { return unknownToB{}, nil }

func (unknownToB) TypeName(message any) string {
	if _, ok := message.(unknownToB); ok {
		return "unknown"
	}
	return ""
}

type differsAtB struct{ N string }

func (s *scene) configure(c *actors.Config) {
	c.MaxOverflow, c.MaxRegions, c.MaxSpawned, c.MaxStreams, c.MaxPeers = 1, 3, 1, 1, 1
	c.SendWait = 5 * time.Second
	c.Kinds = map[string]*actor.Props{
		"idle":   actor.PropsFromFunc(func(actor.Context) {}),
		"broken": actor.PropsFromProducer(func() actor.Actor { panic("no actor") }),
	}
	c.Authorize = func(a actors.Access) error {
		if a.Target == "forbidden" {
			return errors.New("no")
		}
		return nil
	}
	c.JSONTypes = map[string]any{"differs": &struct{ N int }{}}
	if strings.HasPrefix(c.Rails[0].Address, "node0") {
		c.JSONTypes, c.Serializers = map[string]any{"differs": &differsAtB{}}, []actors.Serializer{unknownToB{}}
	}
}

// effects returns how much of a's work has taken effect at b.
func (s *scene) effects() int {
	seen := make([]byte, s.region.Len())
	if !s.region.Read(0, seen) { // revoked, so it can be read directly
		seen = s.region.Bytes()
	}
	return int(s.runs.Load()) + len(seen) - bytes.Count(seen, []byte{1})
}

func (s *scene) put(key rma.Key, size int, opts ...rma.Option) error {
	return s.e.Put(s.t.Context(), key, 0, make([]byte, size), opts...)
}

// putDuring starts a put that takes a while, and calls f in the middle of it.
func (s *scene) putDuring(f func(*rma.Op)) error {
	op := s.e.StartPut(s.region.Key(), 0, make([]byte, slowSize), rma.Notify(s.sink, []byte{1}))
	time.Sleep(100 * time.Millisecond)
	f(op)
	return op.Wait(s.t.Context())
}

// afterEnd returns the error of a put that starts when the session has ended.
func (s *scene) afterEnd(how string) error {
	sessionEnds[how].end(s.cluster)
	<-s.e.Done()
	return s.put(s.region.Key(), 1)
}

func (s *scene) duringEnd(how string) error {
	return s.putDuring(func(*rma.Op) {
		s.cluster.Partition(1)
		sessionEnds[how].end(s.cluster)
		if how == "peer restarts" {
			s.cluster.Heal()
		}
	})
}

// undelivered makes a plain Send, and returns the cause of its report.
func (s *scene) undelivered(to *actor.PID, message any) error {
	causes := make(chan error, 1)
	s.a.System.EventStream.Subscribe(func(event any) {
		if m, ok := event.(*actors.MessageUndelivered); ok {
			causes <- m.Cause
		}
	})
	s.a.System.Root.Send(to, message)
	select {
	case cause := <-causes:
		return cause
	case <-time.After(time.Minute):
		return nil
	}
}

// blocked returns an actor at b that has used up its credit. Any further message to it counts as a run.
func (s *scene) blocked() *actor.PID {
	open := time.After(30 * time.Second)
	pid := serving(s.b, func(_ actor.Context, m []byte) {
		if open != nil {
			<-open
			open = nil
		}
		s.runs.Add(int64(m[0]))
	})
	fill(s.t, s.a, pid)
	return pid
}

func (s *scene) spawn(name, kind string) error {
	_, err := s.a.SpawnNamed(s.t.Context(), s.b.Address(), name, kind)
	return err
}

func (s *scene) dial(service string) error {
	return errorOf(s.a.Dial(s.t.Context(), s.b.Address(), service))
}

func (s *scene) register(size int, rights rma.Rights) error {
	return errorOf(s.a.Register(make([]byte, size), rights))
}

func errorOf[T any](_ T, err error) error { return err }

var marked = bytes.Repeat([]byte{1}, 16<<10)

// documented is one error of docs/reference/errors.md. An error of class "depends" is provoked twice: before anything is sent, and in flight.
type documented struct {
	err            error
	provoke, after func(*scene) error
}

var documentedErrors = map[string]documented{
	"rma.ErrOutcomeUnknown": {err: rma.ErrOutcomeUnknown, provoke: func(s *scene) error {
		return s.putDuring(func(op *rma.Op) { _ = op.Cancel(within(s.t, time.Millisecond)) })
	}},
	"rma.ErrEndpointDown": {rma.ErrEndpointDown,
		func(s *scene) error { return s.afterEnd("outage") }, func(s *scene) error { return s.duringEnd("outage") }},
	"rma.ErrPeerRestarted": {rma.ErrPeerRestarted,
		func(s *scene) error { return s.afterEnd("peer restarts") }, func(s *scene) error { return s.duringEnd("peer restarts") }},
	"rma.ErrShutdown": {rma.ErrShutdown, func(s *scene) error { return s.afterEnd("own shutdown") }, func(s *scene) error {
		return s.putDuring(func(*rma.Op) { _ = s.a.Shutdown(within(s.t, 0)) })
	}},
	"context.DeadlineExceeded": {context.DeadlineExceeded,
		func(s *scene) error { return s.a.Send(within(s.t, time.Second), s.blocked(), marked) },
		func(s *scene) error { return errorOf(s.a.Spawn(within(s.t, beforeReply), s.b.Address(), "idle")) }},
	"context.Canceled": {context.Canceled, func(s *scene) error {
		ctx, cancel := context.WithCancel(s.t.Context())
		cancel()
		return s.e.Put(ctx, s.region.Key(), 0, []byte{0})
	}, func(s *scene) error {
		ctx, cancel := context.WithCancel(s.t.Context())
		time.AfterFunc(beforeReply, cancel)
		return errorOf(s.a.Spawn(ctx, s.b.Address(), "idle"))
	}},
	"actor.ErrTimeout": {err: actor.ErrTimeout, provoke: func(s *scene) error {
		return s.a.System.Root.RequestFuture(s.sink, marked, time.Millisecond).Wait()
	}},
	"actor.ErrDeadLetter": {err: actor.ErrDeadLetter, provoke: func(s *scene) error {
		_ = s.afterEnd("outage")
		return s.a.System.Root.RequestFuture(s.sink, marked, time.Hour).Wait()
	}},
	"rma.ErrNoRoute": {err: rma.ErrNoRoute, provoke: func(s *scene) error {
		_ = s.afterEnd("outage")
		return s.undelivered(s.sink, marked)
	}},
	"rma.ErrWindowFull": {err: rma.ErrWindowFull, provoke: func(s *scene) error { return s.undelivered(s.blocked(), marked) }},
	"actors.ErrOverloaded": {err: actors.ErrOverloaded, provoke: func(s *scene) error {
		pid := s.b.PID(s.b.System.Root.Spawn(front(func(c actor.Context) {
			time.Sleep(time.Second)
			if c.Sender() != nil {
				s.runs.Add(1)
			}
		}).Configure(actors.ShedAfter(time.Millisecond))).Id)
		s.a.System.Root.Send(pid, []byte{1})
		return errorOf(s.a.Ask(within(s.t, time.Minute), pid, []byte{1}))
	}},
	"actors.ErrOverflow": {err: actors.ErrOverflow, provoke: func(s *scene) error {
		s.b.System.Root.Send(serving(s.a, stuck(s.t)), marked) // a may now be part of a wait cycle
		return s.undelivered(s.blocked(), marked)
	}},
	"rma.ErrTooLarge": {err: rma.ErrTooLarge, provoke: func(s *scene) error { return s.undelivered(s.sink, make([]byte, 1<<20)) }},
	"rma.ErrLimit":    {err: rma.ErrLimit, provoke: func(s *scene) error { return errorOf(s.a.Connect(s.t.Context(), s.cluster.Address(2, 0))) }},
	"rma.ErrTooManyRegions": {err: rma.ErrTooManyRegions, provoke: func(s *scene) (err error) {
		for err == nil {
			err = s.register(1, rma.RemoteRead)
		}
		return err
	}},
	"rma.ErrCanceled": {err: rma.ErrCanceled, provoke: func(s *scene) error {
		return s.putDuring(func(op *rma.Op) { require.NoError(s.t, op.Cancel(s.t.Context())) })
	}},
	"rma.ErrRevoked": {err: rma.ErrRevoked, provoke: func(s *scene) error {
		return s.putDuring(func(*rma.Op) { require.NoError(s.t, s.region.Revoke()) })
	}},
	"rma.ErrUnknownRegion": {err: rma.ErrUnknownRegion, provoke: func(s *scene) error {
		return s.put(rma.NewKey(rma.KeyConfig{Region: s.region.Key().Region(), Len: slowSize, Rights: rma.RemoteWrite}), slowSize)
	}},
	"rma.ErrBounds": {err: rma.ErrBounds, provoke: func(s *scene) error { return s.put(s.region.Key(), slowSize+1) }},
	"rma.ErrRights": {err: rma.ErrRights, provoke: func(s *scene) error {
		readOnly, err := s.b.Register(s.region.Bytes(), rma.RemoteRead)
		require.NoError(s.t, err)
		return s.put(readOnly.Key(), slowSize)
	}},
	"rma.ErrOverlap": {err: rma.ErrOverlap, provoke: func(s *scene) error {
		return s.e.PutV(s.t.Context(), s.region.Key(), []rma.Piece{{Data: make([]byte, 2)}, {Offset: 1, Data: make([]byte, 2)}})
	}},
	"rma.ErrDuplicateID": {err: rma.ErrDuplicateID, provoke: func(s *scene) error {
		client, done := received[*rma.Done](s.a)
		s.a.System.Root.RequestWithCustomSender(s.e.PID(), &rma.Get{Key: s.region.Key(), Dst: []byte{0}}, client)
		s.a.System.Root.RequestWithCustomSender(s.e.PID(), &rma.Put{Key: s.region.Key(), Data: []byte{0}}, client)
		return (<-done).Err
	}},
	"rma.ErrFault": {err: rma.ErrFault, provoke: func(s *scene) error {
		source, err := s.a.Alloc(slowSize)
		require.NoError(s.t, err)
		require.NoError(s.t, unix.Mprotect(source[slowSize/2:], unix.PROT_NONE))
		return s.e.Put(s.t.Context(), s.region.Key(), 0, source, rma.Notify(s.sink, marked))
	}},
	"rma.ErrMalformed":   {err: rma.ErrMalformed, provoke: func(*scene) error { return new(rma.Key).UnmarshalBinary(marked) }},
	"rma.ErrEmptyRegion": {err: rma.ErrEmptyRegion, provoke: func(s *scene) error { return s.register(0, rma.RemoteRead) }},
	"rma.ErrNoRights":    {err: rma.ErrNoRights, provoke: func(s *scene) error { return s.register(1, 0) }},
	"rma.ErrEntropy": {err: rma.ErrEntropy, provoke: func(*scene) error {
		return errorOf(rma.NewTable(iotest.TimeoutReader(iotest.OneByteReader(rand.Reader)), 0).Register(marked, rma.RemoteRead))
	}},
	"endpoint.ErrWrongNode": {err: endpoint.ErrWrongNode, provoke: func(s *scene) error {
		return s.put(s.region.Key(), 1, rma.Notify(s.a.PID("x"), marked))
	}},
	"actors.ErrAlloc": {err: actors.ErrAlloc, provoke: func(s *scene) error { return errorOf(s.a.Alloc(0)) }},
	"actors.ErrInUse": {err: actors.ErrInUse, provoke: func(s *scene) error {
		buf, err := s.a.Alloc(1)
		require.NoError(s.t, errors.Join(err, errorOf(s.a.Register(buf, rma.RemoteRead))))
		return s.a.Free(buf)
	}},
	"actors.ErrReleased": {err: actors.ErrReleased, provoke: func(s *scene) error {
		buf := lease(s.t, newPool(s.t, s.a, 1), 1)
		require.NoError(s.t, buf.Release())
		return buf.Seal()
	}},
	"actors.ErrPoolClosed": {err: actors.ErrPoolClosed, provoke: func(s *scene) error {
		pool := newPool(s.t, s.a, 1)
		pool.Close()
		return errorOf(pool.Lease(s.t.Context(), 1, rma.RemoteRead))
	}},
	"actors.ErrNotAllocated": {err: actors.ErrNotAllocated, provoke: func(s *scene) error { return s.a.Free(marked) }},
	"actors.ErrNilMessage":   {err: actors.ErrNilMessage, provoke: func(s *scene) error { return s.a.Send(s.t.Context(), s.sink, nil) }},
	"actors.ErrNoTarget":     {err: actors.ErrNoTarget, provoke: func(s *scene) error { return s.a.Send(s.t.Context(), nil, marked) }},
	"actors.ErrNotProtobuf":  {err: actors.ErrNotProtobuf, provoke: func(s *scene) error { return s.undelivered(s.sink, 1) }},
	"actors.ErrUnknownSerializer": {err: actors.ErrUnknownSerializer, provoke: func(s *scene) error {
		return s.undelivered(s.sink, &actor.MessageEnvelope{Header: map[string]string{actors.SerializerHeader: "x"}, Message: marked})
	}},
	"actors.ErrUnknownType": {err: actors.ErrUnknownType, provoke: func(s *scene) error { return s.undelivered(s.sink, unknownToB{}) }},
	"actors.ErrBadPayload":  {err: actors.ErrBadPayload, provoke: func(s *scene) error { return s.undelivered(s.sink, &differsAtB{"x"}) }},
	"actors.ErrNotAllowed":  {err: actors.ErrNotAllowed, provoke: func(s *scene) error { return s.spawn("forbidden", "idle") }},
	"actors.ErrReserved":    {err: actors.ErrReserved, provoke: func(s *scene) error { return s.undelivered(s.b.PID("railyard-$1"), marked) }},
	"actors.ErrBadReply": {err: actors.ErrBadReply, provoke: func(s *scene) error {
		return errorOf(actors.Ask[int](s.t.Context(), s.a.Node, serving(s.b, func(ctx actor.Context, b []byte) {
			ctx.Respond(b)
			time.AfterFunc(time.Second, func() { s.runs.Add(1) })
		}), marked))
	}},
	"actors.ErrUnknownKind": {err: actors.ErrUnknownKind, provoke: func(s *scene) error { return s.spawn("", "x") }},
	"actors.ErrSpawnFailed": {err: actors.ErrSpawnFailed, provoke: func(s *scene) error { return s.spawn("", "broken") }},
	"actors.ErrTooManySpawned": {err: actors.ErrTooManySpawned, provoke: func(s *scene) error {
		return errors.Join(s.spawn("", "idle"), s.spawn("", "idle"))
	}},
	"actors.ErrNameTaken": {err: actors.ErrNameTaken, provoke: func(s *scene) error {
		return errors.Join(s.spawn("x", "idle"), s.spawn("x", "idle"))
	}},
	"actors.ErrServiceName": {err: actors.ErrServiceName, provoke: func(s *scene) error { return s.dial("") }},
	"actors.ErrServiceInUse": {err: actors.ErrServiceInUse, provoke: func(s *scene) error {
		return errors.Join(errorOf(s.a.Listen("x")), errorOf(s.a.Listen("x")))
	}},
	"actors.ErrNoService": {err: actors.ErrNoService, provoke: func(s *scene) error { return s.dial("x") }},
	"actors.ErrServiceBusy": {err: actors.ErrServiceBusy, provoke: func(s *scene) error {
		return errors.Join(errorOf(s.b.Listen("x")), s.dial("x"), s.dial("x"))
	}},
	"actors.ErrStreamClosed": {err: actors.ErrStreamClosed, provoke: func(s *scene) error {
		l, err := s.b.Listen("x")
		require.NoError(s.t, err)
		out, err := s.a.Dial(s.t.Context(), s.b.Address(), "x")
		require.NoError(s.t, err)
		in, err := l.Accept()
		require.NoError(s.t, errors.Join(err, in.Close()))
		return errorOf(io.Copy(out, rand.Reader))
	}},
	"actors.ErrConfig":      {err: actors.ErrConfig, provoke: func(*scene) error { return errorOf(actors.Start(nil, actors.Config{})) }},
	"actors.ErrTLSFiles":    {err: actors.ErrTLSFiles, provoke: func(*scene) error { return errorOf(actors.TLSFiles(actors.TLSPaths{})) }},
	"actors.ErrSystemInUse": {err: actors.ErrSystemInUse, provoke: func(s *scene) error { return errorOf(actors.Start(s.a.System, actors.Config{Insecure: true})) }},
	"rail.ErrUnknownNIC":    {err: rail.ErrUnknownNIC, provoke: func(s *scene) error { return s.a.Drain(s.t.Context(), "x") }},

	// These need a faulty peer, device or build, or real NICs. Only their values are checked here.
	"rma.ErrUnsupported":       {err: rma.ErrUnsupported},
	"rma.ErrInternal":          {err: rma.ErrInternal},
	"rma.ErrStillMapped":       {err: rma.ErrStillMapped},
	"actors.ErrBadHeaders":     {err: actors.ErrBadHeaders},
	"actors.ErrBadMessage":     {err: actors.ErrBadMessage},
	"actors.ErrStreamReset":    {err: actors.ErrStreamReset},
	"actors.ErrStreamBroken":   {err: actors.ErrStreamBroken},
	"actors.ErrStreamProtocol": {err: actors.ErrStreamProtocol},
	"actors.ErrProtoactor":     {err: actors.ErrProtoactor},
	"actors.ErrNotOverGRPC":    {err: actors.ErrNotOverGRPC},
	"rail.ErrLastPath":         {err: rail.ErrLastPath},
	"actors.ErrNotFailing":     {err: actors.ErrNotFailing},
}

// documentedClasses returns the class of each error in docs/reference/errors.md.
func documentedClasses(t *testing.T) map[string]string {
	page, err := os.ReadFile("../docs/reference/errors.md")
	require.NoError(t, err)
	classes := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)` \\| (\\w+) \\|").FindAllStringSubmatch(string(page), -1) {
		for name := range strings.SplitSeq(row[1], "`, `") {
			classes[name] = row[2]
		}
	}
	return classes
}

// observe provokes an error, heals the network, and returns the effects at that moment and once everything has settled.
func observe(t *testing.T, provoke func(*scene) error) (before, after, runs int, err error) {
	s := new(scene)
	onNodes(t, 3, s.configure, func(t *testing.T, c *actorstest.Cluster) {
		s.t, s.cluster, s.a, s.b = t, c, c.Node(0), c.Node(1)
		s.e, s.region = exposed(t, c, slowSize)
		s.sink = serving(s.b, func(actor.Context, []byte) { s.runs.Add(1) })
		time.Sleep(time.Second)
		err = provoke(s)
		before = s.effects()
		c.Heal()
		time.Sleep(35 * time.Second)
		after, runs = s.effects(), int(s.runs.Load())
	})
	return before, after, runs, err
}

func TestEachErrorBehavesAsItsDocumentedClass(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	classes := documentedClasses(t)
	require.ElementsMatch(t, slices.Collect(maps.Keys(classes)), slices.Collect(maps.Keys(documentedErrors)))
	for name, d := range documentedErrors {
		t.Run(name, func(t *testing.T) {
			class := classes[name]
			require.Contains(t, []string{"none", "partial", "unknown", "depends"}, class)
			require.Equal(t, name == "rma.ErrOutcomeUnknown", errors.Is(d.err, rma.ErrOutcomeUnknown))
			require.Equal(t, class == "depends", d.after != nil)
			if d.provoke == nil {
				return
			}
			before, after, runs, err := observe(t, d.provoke)
			require.ErrorIs(t, err, d.err)
			require.Equal(t, name == "rma.ErrOutcomeUnknown" || name == "actors.ErrBadReply", errors.Is(err, rma.ErrOutcomeUnknown), err)
			switch class {
			case "unknown":
				require.Greater(t, after, before, "nothing happened after the error")
			case "partial":
				require.Equal(t, before, after, "something happened after the error")
				require.Zero(t, runs, "a notification was delivered")
			default:
				require.Zero(t, after, "something took effect")
			}
			if d.after != nil {
				_, _, _, err = observe(t, d.after)
				require.ErrorIs(t, err, d.err)
				require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
			}
		})
	}
}
