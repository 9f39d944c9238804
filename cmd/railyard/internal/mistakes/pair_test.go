package mistakes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/rma"
)

// mistake is made in virtual time.
type mistake struct {
	title string
	make  func(*pair)
}

// pair is a client with a session to a server, whose actor "store" echoes.
type pair struct {
	*actorstest.Cluster
	*entry
	t                    *testing.T
	client, server       *actorstest.Node
	clientLog, serverLog *observer.ObservedLogs
}

type (
	order  struct{ Item int } // only the server knows it
	result struct{ Item int } // only the client knows it
)

var hello = []byte("hello")

func (m mistake) run(t *testing.T, e *entry) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{entry: e, t: t}
		p.Cluster = actorstest.New(t, 3, actorstest.Links(time.Millisecond, 0), actorstest.Configure(p.configure))
		p.client = p.Node(0)
		p.server = p.Node(1)
		e.names = []string{p.server.Address(), "SERVER", p.client.Address(), "CLIENT", p.Node(2).Address(), "OTHER"}
		p.serve("store", func(c actor.Context) { c.Respond(hello) })
		require.NoError(t, p.call("store", hello))
		time.Sleep(100 * time.Millisecond)
		m.make(p)
	})
}

func (p *pair) configure(node int, cfg *actors.Config) {
	core, lines := observer.New(zap.WarnLevel)
	cfg.Logger = zap.New(core)
	switch node {
	case 0:
		p.clientLog = lines
		cfg.JSONTypes = map[string]any{"result": result{}, "subscribe": subscribe{}, "score": score{}}
	case 1:
		p.serverLog = lines
		cfg.JSONTypes = map[string]any{"order": order{}, "subscribe": subscribe{}, "score": score{}}
		cfg.MaxMessage = 8 << 20
	default:
		cfg.Allow = []string{"public"}
		cfg.MaxPeers = 1
	}
}

// logs is that of the entry, once the nodes' queues are empty.
func (p *pair) logs(lines *observer.ObservedLogs, fields ...string) {
	synctest.Wait()
	p.entry.logs(lines, fields...)
}

func (p *pair) got(err error) { p.returns(p.t, err) }

func (p *pair) within(limit time.Duration) context.Context {
	ctx, done := context.WithTimeout(context.Background(), limit)
	p.t.Cleanup(done)
	return ctx
}

func (p *pair) soon() context.Context { return p.within(2 * time.Second) }

func handling(handle actor.ReceiveFunc) *actor.Props {
	return actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			handle(c)
		}
	})
}

func (p *pair) serve(name string, handle actor.ReceiveFunc) {
	_, err := p.server.System.Root.SpawnNamed(handling(handle), name)
	require.NoError(p.t, err)
}

func (p *pair) hang(actor.Context) { <-p.t.Context().Done() }

func (p *pair) call(name string, message any) error {
	return errorOf(p.client.Ask(p.soon(), p.server.PID(name), message))
}

func (p *pair) send(name string, message any, times int) {
	for range times {
		require.NoError(p.t, p.client.Send(p.soon(), p.server.PID(name), message))
	}
	time.Sleep(time.Second)
}

// flood sends to an actor until that fails.
func (p *pair) flood(name string) (err error) {
	for block := make([]byte, 1<<20); err == nil; {
		err = p.client.Send(p.soon(), p.server.PID(name), block)
	}
	return err
}

func (p *pair) register(memory []byte, rights rma.Rights) rma.Ref {
	region, err := p.server.Register(memory, rights)
	require.NoError(p.t, err)
	return p.server.Ref(region)
}

func (p *pair) page() rma.Ref { return p.register(make([]byte, 4096), rma.RemoteRead|rma.RemoteWrite) }

func (p *pair) session() *endpoint.Endpoint {
	e, err := p.client.Connect(p.soon(), p.server.Address())
	require.NoError(p.t, err)
	return e
}

func errorOf[T any](_ T, err error) error { return err }

func haveBug(c actor.Context) {
	counts := map[string]map[string]int{}
	counts["calls"][c.Self().Id]++ // the inner map is nil
}
