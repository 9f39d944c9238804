package local

import (
	"fmt"
	"log/slog"
	"reflect"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"
)

// spawner is a parent that calls Spawn, and reports the end of its children.
type spawner struct {
	system *actor.ActorSystem
	pid    *actor.PID
	ended  chan string
}

func newSpawner(t *testing.T) *spawner {
	s := &spawner{ended: make(chan string, 16)}
	s.system = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	s.pid = s.system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case func(actor.Context):
			m(c)
		case *actor.Terminated:
			s.ended <- m.Who.Id
		}
	}))
	t.Cleanup(func() { require.NoError(t, s.system.Root.StopFuture(s.pid).Wait()) })
	return s
}

func (s *spawner) spawn(props *actor.Props) (pid *actor.PID, err error) {
	done := make(chan struct{})
	s.system.Root.Send(s.pid, func(c actor.Context) {
		pid, err = Spawn(c, props, "job")
		close(done)
	})
	<-done
	return pid, err
}

// hiddenMailbox keeps its actor where no hooks can be attached.
type hiddenMailbox struct{ inner func() actor.Mailbox }

func (m hiddenMailbox) PostUserMessage(message any)   { m.inner().PostUserMessage(message) }
func (m hiddenMailbox) PostSystemMessage(message any) { m.inner().PostSystemMessage(message) }
func (m hiddenMailbox) Start()                        { m.inner().Start() }
func (m hiddenMailbox) UserMessageCount() int         { return m.inner().UserMessageCount() }

func (m hiddenMailbox) RegisterHandlers(i actor.MessageInvoker, d actor.Dispatcher) {
	m.inner().RegisterHandlers(i, d)
}

func shapesThatPanicAt(message any) map[string]*actor.Props {
	check := func(m any) {
		if reflect.TypeOf(m) == reflect.TypeOf(message) {
			panic("a bug")
		}
	}
	faulty := func(c actor.Context) { check(c.Message()) }
	parentOf := func(child *actor.Props, then actor.ReceiveFunc) *actor.Props {
		return actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().(*actor.Started); ok {
				c.Spawn(child)
			}
			then(c)
		})
	}
	idle := func(actor.Context) {}
	return map[string]*actor.Props{
		"plain":      actor.PropsFromFunc(faulty),
		"parent":     parentOf(actor.PropsFromFunc(idle), faulty),
		"grandchild": parentOf(parentOf(actor.PropsFromFunc(faulty), idle), idle),
		"routees":    router.NewRoundRobinPool(2, actor.WithFunc(faulty)),
		"stops itself": actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().(*actor.Started); ok {
				c.Stop(c.Self())
			}
			faulty(c)
		}),
		"middleware": actor.PropsFromFunc(idle, actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(c actor.ReceiverContext, envelope *actor.MessageEnvelope) {
				check(envelope.Message)
				next(c, envelope)
			}
		})),
		"hidden mailbox": actor.PropsFromFunc(faulty, actor.WithMailbox(func() actor.Mailbox {
			box := actor.Unbounded()()
			return hiddenMailbox{func() actor.Mailbox { return box }}
		})),
	}
}

func TestSpawnedActorStopsDespitePanic(t *testing.T) {
	for _, message := range []any{&actor.Stopping{}, &actor.Stopped{}, &actor.Terminated{}} {
		for shape, props := range shapesThatPanicAt(message) {
			t.Run(fmt.Sprintf("%T/%s", message, shape), func(t *testing.T) {
				s := newSpawner(t)
				pid, err := s.spawn(props)
				require.NoError(t, err)
				require.NoError(t, s.system.Root.StopFuture(pid).Wait())
				require.Contains(t, <-s.ended, pid.Id) // a router has an actor below its own name
			})
		}
	}
}

func TestPanicInOnInitFreesTheName(t *testing.T) {
	s := newSpawner(t)
	idle := func(actor.Context) {}
	_, err := s.spawn(actor.PropsFromFunc(idle, actor.WithOnInit(func(actor.Context) { panic("a bug") })))
	require.EqualError(t, err, "panic in producer: a bug")
	_, err = s.spawn(actor.PropsFromFunc(idle))
	require.NoError(t, err)
}

func TestSpawnedActorPaysNothingForAMessage(t *testing.T) {
	s := newSpawner(t)
	got := make(chan struct{})
	props := actor.PropsFromFunc(func(c actor.Context) {
		if c.Message() == "ping" {
			got <- struct{}{}
		}
	})
	cost := func(pid *actor.PID) float64 {
		return testing.AllocsPerRun(20, func() {
			for range 10 {
				s.system.Root.Send(pid, "ping")
				<-got
			}
		}) / 10
	}
	guarded, err := s.spawn(props)
	require.NoError(t, err)
	require.InDelta(t, cost(s.system.Root.Spawn(props)), cost(guarded), 0.5) // a mailbox that is still running saves an allocation
}
