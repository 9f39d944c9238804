package callbacks

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/asynkron/protoactor-go/router"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rma"
	"railyard/supervision"
)

// place is a row of the table: one way in which the host runs the application's code, which calls world.callback.
type place struct {
	name string
	// entry is the start of its row in the manual.
	entry string
	// configure and setUp prepare the host. Either may be nil.
	configure func(*world, *actors.Config)
	setUp     func(*world, *actorstest.Node)
	// joins, if set, prepares the host as a member of a cluster.
	joins func(*world, *actorstest.Node, *clusterMember)
	// provoke makes the callback run, and returns an error unless its work succeeds.
	provoke func(*world) error
	// fails is that error after a panic, or nil if the work succeeds all the same.
	fails error
	// vital means that the host cannot start or connect while the callback always panics.
	vital bool
	// silences means that a panic leaves its actor without a goroutine for good. Protoactor's mailbox takes it for running.
	silences     bool
	restartsHost bool
}

var places = func() (all []*place) {
	for _, some := range [][]*place{actorPlaces, messagePlaces, subscriberPlaces, networkPlaces, callerPlaces, groupPlaces, clusterPlaces} {
		all = append(all, some...)
	}
	return all
}()

func kind(props func(*world) *actor.Props) func(*world, *actors.Config) {
	return func(w *world, cfg *actors.Config) { cfg.Kinds["job"] = props(w) }
}

// at returns a handler that runs the callback for messages of type M, and echoes.
func at[M any](w *world) actor.ReceiveFunc {
	return func(c actor.Context) {
		if _, ok := c.Message().(M); ok {
			w.callback()
		}
		echo(c)
	}
}

func handler[M any](w *world) *actor.Props { return actor.PropsFromFunc(at[M](w)) }

func (w *world) produce() actor.Actor {
	w.callback()
	return actor.ReceiveFunc(echo)
}

// runJob spawns a named actor at the host, calls it, and stops it.
func runJob(w *world) error {
	n := w.Node(client)
	pid, err := n.SpawnNamed(w.patient(), w.host().Address(), "job", "job")
	if err != nil {
		return err
	}
	_, err = n.Ask(w.patient(), pid, hello)
	return errors.Join(err, n.System.Root.StopFuture(pid).Wait())
}

// crashJob is runJob for an actor that fails at its first call, and is restarted.
func crashJob(w *world) error {
	n := w.Node(client)
	pid, err := n.Spawn(w.patient(), w.host().Address(), "job")
	if err != nil {
		return err
	}
	if _, err = n.Ask(w.patient(), pid, note("crash")); !errors.Is(err, rma.ErrOutcomeUnknown) {
		return fmt.Errorf("the crash: %w", err)
	}
	return errorOf(n.Ask(w.patient(), pid, hello))
}

func crashing(c actor.Context) {
	if c.Message() == note("crash") {
		panic("a bad job")
	}
	echo(c)
}

func awaiting(work, then func()) *actor.Props {
	return actor.PropsFromFunc(func(c actor.Context) {
		if c.Sender() != nil {
			actors.Await(c, func(context.Context) ([]byte, error) {
				work()
				return hello, nil
			}, func(reply []byte, _ error) {
				then()
				c.Respond(reply)
			})
		}
	})
}

func victim(props func(*world) *actor.Props) func(*world, *actorstest.Node) {
	return func(w *world, n *actorstest.Node) { _, _ = n.System.Root.SpawnNamed(props(w), "victim") }
}

func askVictim(message any) func(*world) error {
	return func(w *world) error { return errorOf(w.Node(client).Ask(w.patient(), w.host().PID("victim"), message)) }
}

func echoing(*world) *actor.Props { return actor.PropsFromFunc(echo) }

var actorPlaces = []*place{
	{name: "producer", entry: "a kind's producer", provoke: runJob, fails: actors.ErrSpawnFailed,
		configure: kind(func(w *world) *actor.Props { return actor.PropsFromProducer(w.produce) })},
	{name: "WithOnInit", entry: "a kind's producer", provoke: runJob, fails: actors.ErrSpawnFailed,
		configure: kind(func(w *world) *actor.Props {
			return actor.PropsFromFunc(echo, actor.WithOnInit(func(actor.Context) { w.callback() }))
		})},
	{name: "routee's producer", entry: "a routee's producer", provoke: func(w *world) error {
		return errorOf(w.Node(client).Spawn(w.patient(), w.host().Address(), "job"))
	},
		configure: kind(func(w *world) *actor.Props { return router.NewRoundRobinPool(2, actor.WithProducer(w.produce)) })},
	{name: "Receive", entry: "`Receive`", setUp: victim(handler[[]byte]), provoke: askVictim(hello), fails: rma.ErrOutcomeUnknown},
	{name: "Receive of a spawned actor", entry: "`Receive`", configure: kind(handler[[]byte]), provoke: runJob, fails: rma.ErrOutcomeUnknown},
	{name: "Started", entry: "`Receive`", configure: kind(handler[*actor.Started]), provoke: func(w *world) error {
		return errorOf(w.Node(client).Spawn(w.patient(), w.host().Address(), "job"))
	}},
	{name: "Stopping", entry: "`Stopping`", configure: kind(handler[*actor.Stopping]), provoke: runJob},
	{name: "Stopped", entry: "`Stopping`", configure: kind(handler[*actor.Stopped]), provoke: runJob},
	{name: "Stopped of a child", entry: "`Stopping`", provoke: runJob, configure: kind(func(w *world) *actor.Props {
		return actor.PropsFromFunc(echo, actor.WithOnInit(func(c actor.Context) { c.Spawn(handler[*actor.Stopped](w)) }))
	})},
	{name: "Restarting", entry: "`Receive`", provoke: restartJob, configure: kind(func(w *world) *actor.Props {
		return actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().(*actor.Restarting); ok {
				w.callback()
			}
			crashing(c)
		})
	})},
	{name: "producer at a restart", entry: "`Receive`", provoke: restartJob, configure: kind(func(w *world) *actor.Props {
		return actor.PropsFromProducer(func() actor.Actor {
			if !strings.Contains(string(debug.Stack()), "(*activator)") {
				w.callback()
			}
			return actor.ReceiveFunc(crashing)
		})
	})},
	{name: "supervisor strategy", entry: "`Receive`", provoke: restartJob, configure: kind(supervising)},
	{name: "spawn function", entry: "a kind's producer", provoke: runJob, fails: actors.ErrSpawnFailed,
		configure: kind(func(w *world) *actor.Props {
			return actor.PropsFromFunc(echo, actor.WithSpawnFunc(
				func(system *actor.ActorSystem, id string, props *actor.Props, parent actor.SpawnerContext) (*actor.PID, error) {
					w.callback()
					return actor.DefaultSpawner(system, id, props, parent)
				}))
		})},
	{name: "work of Await", entry: "`Await`", provoke: askVictim(hello), fails: rma.ErrOutcomeUnknown,
		setUp: victim(func(w *world) *actor.Props { return awaiting(w.callback, func() {}) })},
	{name: "then of Await", entry: "`Receive`", provoke: askVictim(hello), fails: rma.ErrOutcomeUnknown,
		setUp: victim(func(w *world) *actor.Props { return awaiting(func() {}, w.callback) })},
	{name: "mailbox", entry: "mailboxes", provoke: func(w *world) error { return failed(askVictim(hello)(w)) }, fails: errFailed,
		setUp: victim(func(w *world) *actor.Props {
			return actor.PropsFromFunc(echo, actor.WithMailbox(func() actor.Mailbox { return &mailbox{actor.Unbounded()(), w} }))
		})},
	{name: "dispatcher", entry: "dispatchers", silences: true, fails: errFailed,
		provoke: func(w *world) error { return failed(askVictim(hello)(w)) },
		setUp: victim(func(w *world) *actor.Props {
			return actor.PropsFromFunc(echo, actor.WithDispatcher(dispatcher{actor.NewDefaultDispatcher(10), w}))
		})},
}

// restartJob is crashJob for a bug that may keep the actor from restarting.
func restartJob(w *world) error { return w.unlessFaulty(crashJob(w)) }

// supervising returns the props of an actor that passes its messages to a child, and runs the callback when that fails.
func supervising(w *world) *actor.Props {
	return actor.PropsFromFunc(func(c actor.Context) {
		if _, started := c.Message().(*actor.Started); started {
			c.Spawn(actor.PropsFromFunc(crashing))
		} else if c.Sender() != nil {
			c.Forward(c.Children()[0])
		}
	}, actor.WithSupervisor(actor.NewOneForOneStrategy(10, time.Second, func(any) actor.Directive {
		w.callback()
		return actor.RestartDirective
	})))
}

type dispatcher struct {
	actor.Dispatcher
	w *world
}

func (d dispatcher) Schedule(f func()) {
	d.w.callback()
	d.Dispatcher.Schedule(f)
}

type mailbox struct {
	actor.Mailbox
	w *world
}

func (m *mailbox) PostUserMessage(message any) {
	m.w.callback()
	m.Mailbox.PostUserMessage(message)
}

// note is a message with a custom serializer.
type note string

// notes is that serializer. If it has a world, the method named in runs the callback.
type notes struct {
	w  *world
	in string
}

func (notes) Name() string { return "notes" }

func (s notes) run(method string) {
	if s.in == method {
		s.w.callback()
	}
}

func (s notes) TypeName(message any) string {
	if _, ok := message.(note); !ok {
		return ""
	}
	s.run("TypeName")
	return "note"
}

func (s notes) Encode(message any) ([]byte, error) {
	s.run("Encode")
	return []byte(message.(note)), nil
}

func (s notes) Decode(_ string, payload []byte) (any, error) {
	s.run("Decode")
	return note(payload), nil
}

func serializer(method string) func(*world, *actors.Config) {
	return func(w *world, cfg *actors.Config) { cfg.Serializers = []actors.Serializer{notes{w, method}} }
}

var errFailed = errors.New("the work has failed")

func failed(err error) error {
	if err != nil {
		return errors.Join(errFailed, err)
	}
	return nil
}

func sendNote(w *world) error {
	return failed(errorOf(w.host().Ask(w.patient(), w.Node(client).PID("echo"), note("hello"))))
}

func authorize(w *world, cfg *actors.Config) {
	cfg.Kinds["job"] = echoing(w)
	cfg.Authorize = func(a actors.Access) error {
		if a.Target == "victim" || a.Kind == "job" {
			w.callback()
		}
		return nil
	}
}

// faultyError is a reply whose text is the application's code.
type faultyError struct{ w *world }

func (e faultyError) Error() string {
	e.w.callback()
	return "sold out"
}

// order is a JSON message. The host has faultyOrder in its place.
type (
	order       struct{}
	faultyOrder struct{}
)

// current is the process's only world, for the callbacks that can carry no state.
var current *world

func (faultyOrder) MarshalJSON() ([]byte, error) {
	current.callback()
	return []byte("{}"), nil
}

func (*faultyOrder) UnmarshalJSON([]byte) error {
	current.callback()
	return nil
}

// watchNotes gives the root context sender middleware, which runs the callback for the notes that arrive.
func watchNotes(w *world, n *actorstest.Node) {
	victim(echoing)(w, n)
	n.System.Root.WithSenderMiddleware(func(next actor.SenderFunc) actor.SenderFunc {
		return func(c actor.SenderContext, to *actor.PID, envelope *actor.MessageEnvelope) {
			if _, ok := envelope.Message.(note); ok {
				w.callback()
			}
			next(c, to, envelope)
		}
	})
}

var largeNote = note(strings.Repeat("x", 1<<20))

var messagePlaces = []*place{
	{name: "TypeName", entry: "`TypeName`", configure: serializer("TypeName"), provoke: sendNote, fails: errFailed},
	{name: "Encode", entry: "`TypeName`", configure: serializer("Encode"), provoke: sendNote, fails: errFailed},
	{name: "Decode", entry: "`Decode`", configure: serializer("Decode"), setUp: victim(echoing), provoke: askVictim(note("hello")),
		fails: actors.ErrBadPayload},
	{name: "Decode of a large message", entry: "`Decode`", configure: serializer("Decode"), setUp: victim(echoing),
		provoke: askVictim(largeNote), fails: actors.ErrBadPayload},
	{name: "Decode for a report", entry: "`Decode`", configure: serializer("Decode"), provoke: requestOfDeadPeer(note("hello"))},
	{name: "text of an error", entry: "`TypeName`", fails: rma.ErrOutcomeUnknown,
		setUp: victim(func(w *world) *actor.Props {
			return actor.PropsFromFunc(func(c actor.Context) {
				if c.Sender() != nil {
					c.Respond(faultyError{w})
				}
			})
		}),
		provoke: func(w *world) error {
			err := askVictim(hello)(w)
			if _, answered := errors.AsType[*actors.ReplyError](err); answered {
				return nil
			}
			return failed(err)
		}},
	{name: "MarshalJSON", entry: "`TypeName`", fails: errFailed, provoke: func(w *world) error {
		return failed(errorOf(w.host().Ask(w.patient(), w.Node(client).PID("echo"), faultyOrder{})))
	}},
	{name: "UnmarshalJSON", entry: "`Decode`", setUp: victim(echoing), provoke: askVictim(order{}), fails: actors.ErrBadPayload},
	{name: "the root context's middleware", entry: "`Decode`", setUp: watchNotes, fails: errFailed,
		provoke: func(w *world) error { return failed(askVictim(note("hello"))(w)) }},
	{name: "Authorize", entry: "`Decode`", configure: authorize, setUp: victim(echoing), provoke: askVictim(hello),
		fails: actors.ErrNotAllowed},
	{name: "Authorize of a large message", entry: "`Decode`", configure: authorize, setUp: victim(echoing),
		provoke: askVictim(largeNote), fails: actors.ErrNotAllowed},
	{name: "Authorize of a spawn", entry: "`Decode`", configure: authorize, provoke: runJob, fails: actors.ErrNotAllowed},
}

// requestOfDeadPeer returns a function that succeeds if a request that never left fails as a dead letter.
func requestOfDeadPeer(message any) func(*world) error {
	return func(w *world) error {
		nobody := actor.NewPID("nowhere:7400", "echo")
		err := w.host().System.Root.RequestFuture(nobody, message, 2*time.Minute).Wait()
		if errors.Is(err, actor.ErrDeadLetter) {
			return nil
		}
		return fmt.Errorf("the request to a dead peer: %w", err)
	}
}

// subscriber returns a place whose callback subscribes to events of type E. Its work includes that a later subscriber gets them too.
func subscriber[E any](name, entry string, provoke func(*world) error) *place {
	var later atomic.Int64
	return &place{
		name: "subscriber to " + name, entry: entry,
		configure: kind(func(*world) *actor.Props { return actor.PropsFromFunc(crashing) }),
		setUp: func(w *world, n *actorstest.Node) {
			for _, f := range []func(){w.callback, func() { later.Add(1) }} {
				n.System.EventStream.Subscribe(func(event any) {
					if _, ok := event.(E); ok {
						f()
					}
				})
			}
		},
		provoke: func(w *world) error {
			before := later.Load()
			err := provoke(w)
			for ctx := w.patient(); later.Load() == before; time.Sleep(100 * time.Millisecond) {
				if ctx.Err() != nil {
					return errors.Join(err, errors.New("a later subscriber has missed the event"))
				}
			}
			return err
		},
	}
}

func pullCable(w *world) error {
	w.pullCable()
	return nil
}

// meetSpare has the host open a session with a new process, which then ends.
func meetSpare(w *world) error {
	n := w.Restart(spare)
	err := errorOf(w.host().Ask(w.patient(), n.PID("echo"), hello))
	return errors.Join(err, w.Stop(spare))
}

const networkEvents = "subscribers to network"

var subscriberPlaces = []*place{
	subscriber[*actor.SupervisorEvent]("SupervisorEvent of a rail", networkEvents, pullCable),
	subscriber[*actor.SupervisorEvent]("SupervisorEvent of a worker", "subscribers to spawned", crashJob),
	subscriber[*actors.MessageUndelivered]("MessageUndelivered", networkEvents, requestOfDeadPeer(hello)),
	subscriber[*actor.DeadLetterEvent]("a dead letter at the sender", networkEvents, requestOfDeadPeer(hello)),
	subscriber[*actor.DeadLetterEvent]("a dead letter at the receiver", networkEvents, func(w *world) error {
		if err := askVictim(hello)(w); !errors.Is(err, actor.ErrDeadLetter) {
			return failed(err)
		}
		return nil
	}),
	subscriber[*remote.EndpointConnectedEvent]("EndpointConnectedEvent", networkEvents, meetSpare),
	subscriber[*remote.EndpointTerminatedEvent]("EndpointTerminatedEvent", networkEvents, meetSpare),
}

func (w *world) Decide(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
	w.callback()
	return supervision.Directive{Action: supervision.Restart, Delay: 200 * time.Millisecond}
}
