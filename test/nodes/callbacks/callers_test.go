package callbacks

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/discovery"
	"railyard/group"
	"railyard/rma"
)

// tracer returns a Tracer for calls to "victim", which runs the callback at their start or their end.
func tracer(atEnd bool) func(*world, *actors.Config) {
	return func(w *world, cfg *actors.Config) {
		cfg.Tracer = func(_ context.Context, op actors.Operation) (map[string]string, func(error)) {
			switch {
			case op.Actor != "victim":
			case atEnd:
				return nil, func(error) { w.callback() }
			default:
				w.callback()
			}
			return nil, nil
		}
	}
}

func askOwnVictim(w *world) error {
	return errorOf(w.host().Ask(w.patient(), w.host().PID("victim"), hello))
}

func useBuffer(w *world) error {
	pool, err := w.host().NewPool(actors.PoolConfig{Limit: 1 << 20})
	if err != nil {
		return err
	}
	buffer, err := pool.Lease(w.soon(), 4096, rma.RemoteRead)
	if err != nil {
		return err
	}
	defer func() { _ = buffer.Release() }()
	return buffer.Use(func([]byte) error {
		w.callback()
		return nil
	})
}

const callerEntry = "`Tracer`"

var callerPlaces = []*place{
	{name: "Setup", entry: "`Config.Setup`", vital: true, restartsHost: true,
		configure: func(w *world, cfg *actors.Config) {
			cfg.Setup = func(*actors.Node) error {
				w.callback()
				return nil
			}
		},
		provoke: func(w *world) error {
			w.Restart(host)
			time.Sleep(10 * time.Second)
			return nil
		}},
	{name: "Tracer", entry: callerEntry, configure: tracer(false), setUp: victim(echoing), provoke: askOwnVictim},
	{name: "a Tracer's end", entry: callerEntry, configure: tracer(true), setUp: victim(echoing), provoke: askOwnVictim},
	{name: "a Tracer's end after AskAsync", entry: "finders", configure: tracer(true), setUp: victim(echoing), provoke: func(w *world) error {
		return w.host().AskAsync(w.patient(), w.host().PID("victim"), hello, w.host().PID("echo"), nil)
	}},
	{name: "Buffer.Use", entry: callerEntry, provoke: useBuffer},
	{name: "an option", entry: callerEntry, provoke: func(w *world) error {
		region, err := w.Node(client).Register(make([]byte, 8), rma.RemoteWrite)
		if err != nil {
			return err
		}
		return w.host().Put(w.patient(), w.Node(client).Ref(region), 0, hello, func(*rma.Options) { w.callback() })
	}},
}

// Find implements discovery.Finder.
func (w *world) Find(context.Context) ([]string, error) {
	w.callback()
	return nil, nil
}

// runGroup starts a group at the host, whose member runs there too, and calls use once that is live.
func runGroup(w *world, cfg group.Config, use func(*group.Group) error) error {
	cfg.Kind, cfg.Addresses = "member", []string{w.host().Address()}
	g, err := group.Start(w.host().Node, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = g.Stop(w.patient()) }()
	if err := g.Wait(w.patient(), 1); err != nil {
		return failed(err)
	}
	time.Sleep(time.Second)
	return use(g)
}

func member(props func(*world) *actor.Props) func(*world, *actors.Config) {
	return func(w *world, cfg *actors.Config) {
		cfg.Kinds["member"] = group.NewStore(actors.PoolConfig{Limit: 1 << 20}).Kind(props(w))
	}
}

func askAll(w *world, request any) func(*group.Group) error {
	return func(g *group.Group) error { return errorOf(group.AskAll[[]byte](w.patient(), g, request)) }
}

var groupPlaces = []*place{
	{name: "OnEvent", entry: "finders", configure: member(echoing), provoke: func(w *world) error {
		return runGroup(w, group.Config{OnEvent: func(group.Event) { w.callback() }}, askAll(w, hello))
	}},
	{name: "a group's finder", entry: "finders", configure: member(echoing), provoke: func(w *world) error {
		return runGroup(w, group.Config{Finder: w}, askAll(w, hello))
	}},
	{name: "a group's Policy", entry: "finders", configure: member(func(*world) *actor.Props { return actor.PropsFromFunc(crashing) }),
		provoke: func(w *world) error {
			return runGroup(w, group.Config{Policy: w}, func(g *group.Group) error {
				if askAll(w, note("crash"))(g) == nil {
					return errors.New("the member has not crashed")
				}
				time.Sleep(time.Second)
				return g.Wait(w.patient(), 1)
			})
		}},
	{name: "AskEach", entry: callerEntry, configure: member(echoing), provoke: func(w *world) error {
		return runGroup(w, group.Config{}, func(g *group.Group) error {
			return errorOf(group.AskEach[[]byte](w.patient(), g, func(int, int) any {
				w.callback()
				return hello
			}))
		})
	}},
	{name: "a member's producer", entry: "`Receive`",
		configure: member(func(w *world) *actor.Props { return actor.PropsFromProducer(w.produce) }),
		provoke:   func(w *world) error { return w.unlessFaulty(runGroup(w, group.Config{}, askAll(w, hello))) }},
	{name: "a member's Stopped", entry: "`Stopping`", configure: member(handler[*actor.Stopped]),
		provoke: func(w *world) error { return runGroup(w, group.Config{}, askAll(w, hello)) }},
	{name: "a Keeper's finder", entry: "finders", provoke: func(w *world) error {
		keeper, err := discovery.Keep(discovery.Config{Node: w.host(), Finder: w})
		if err == nil {
			time.Sleep(time.Second)
			keeper.Close()
		}
		return err
	}},
}
