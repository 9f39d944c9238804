package mistakes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
)

var bugs = []mistake{
	{"A handler panics", func(p *pair) {
		p.serve("parser", haveBug)
		p.got(p.call("parser", hello))
		p.logs(p.serverLog, "actor", "panic")
	}},
	{"A handler panics again and again", func(p *pair) {
		p.serve("parser", haveBug)
		p.send("parser", hello, 11)
		time.Sleep(time.Minute)
		p.logs(p.serverLog, "actor", "panic", "count")
	}},
	{"One bug hits 60 actors, and then another bug hits one", func(p *pair) {
		for i := range 60 {
			p.serve(fmt.Sprint("parser", i), haveBug)
			require.Error(p.t, p.call(fmt.Sprint("parser", i), hello))
		}
		p.serve("index", func(actor.Context) { panic(42) })
		p.send("index", hello, 1)
		time.Sleep(time.Minute)
		p.logs(p.serverLog, "actor", "panic", "count")
	}},
	{"The work of an Await panics", func(p *pair) {
		p.serve("parser", func(c actor.Context) {
			actors.Await(c, func(context.Context) (int, error) {
				haveBug(c)
				return 0, nil
			}, func(int, error) {})
		})
		p.got(p.call("parser", hello))
		time.Sleep(2 * time.Minute)
		p.logs(p.serverLog, "actor", "panic")
	}},
	{"A child panics at a forwarded call", func(p *pair) {
		p.serve("parser", func(c actor.Context) {
			child, _ := c.SpawnNamed(handling(haveBug), "worker")
			c.Forward(child)
		})
		p.got(p.call("parser", hello))
		p.logs(p.serverLog, "actor", "panic")
	}},
	{"A child panics at a peer's message", func(p *pair) {
		p.serve("parser", func(c actor.Context) { _, _ = c.SpawnNamed(handling(haveBug), "worker") })
		p.send("parser", hello, 1)
		p.send("parser/worker", hello, 1)
		p.logs(p.serverLog, "actor", "panic")
	}},
	{"A child that only gets local messages panics twice", func(p *pair) {
		p.serve("parser", func(c actor.Context) {
			child, _ := c.SpawnNamed(handling(haveBug), "worker")
			c.Send(child, hello)
			c.Send(child, hello)
		})
		p.send("parser", hello, 1)
		p.logs(p.serverLog, "actor", "panic")
	}},
	{"The receiver has not registered a message's type", func(p *pair) {
		p.send("store", result{}, 100)
		p.logs(p.serverLog, "type", "peer")
	}},
	{"The receiver has not registered a request's type", func(p *pair) {
		p.got(p.call("store", result{}))
		p.logs(p.serverLog, "type", "peer")
	}},
	{"The caller has not registered the reply's type", func(p *pair) {
		p.serve("shop", func(c actor.Context) { c.Respond(order{}) })
		p.got(errorOf(actors.Ask[order](p.soon(), p.client.Node, p.server.PID("shop"), hello)))
	}},
	{"The actor answers with an error", func(p *pair) {
		p.serve("shop", func(c actor.Context) { c.Respond(errors.New("sold out")) })
		p.got(p.call("shop", hello))
	}},
	{"An actor's name is misspelled", func(p *pair) {
		p.got(p.call("stor", hello))
		p.send("stor", hello, 5000)
		time.Sleep(time.Minute)
		p.send("stor", hello, 7)
		require.NoError(p.t, p.Stop(1))
		p.logs(p.serverLog, "actor", "count")
	}},
	{"Messages go to more missing actors than the log has room for", func(p *pair) {
		for i := range 500 {
			p.client.System.Root.Send(p.server.PID(strconv.Itoa(i)), hello)
		}
		time.Sleep(61 * time.Second)
		p.logs(p.serverLog.FilterMessageSnippet("all actors"), "count")
	}},
	{"The peer has reached its MaxPeers", func(p *pair) {
		require.NoError(p.t, errorOf(p.server.Connect(p.soon(), p.Node(2).Address())))
		p.got(errorOf(p.client.Ask(p.soon(), p.Node(2).PID("public"), hello)))
	}},
	{"The actor is not in Config.Allow", func(p *pair) {
		p.got(errorOf(p.client.Ask(p.soon(), p.Node(2).PID("store"), hello)))
	}},
}

var timeouts = []mistake{
	{"The peer was killed 3 s before the call", func(p *pair) {
		p.Kill(1)
		time.Sleep(3 * time.Second)
		p.got(p.call("store", hello))
		p.got(errorOf(p.client.Spawn(p.soon(), p.server.Address(), "worker")))
		p.got(errorOf(p.client.Dial(p.soon(), p.server.Address(), "file")))
		p.got(p.flood("store"))
	}},
	{"The peer is frozen, or the network drops everything", func(p *pair) {
		p.Partition(1)
		p.got(p.call("store", hello))
		time.Sleep(10 * time.Second)
		p.got(p.call("store", hello))
	}},
	{"The actor hangs, or does not call Respond", func(p *pair) {
		p.serve("hung", p.hang)
		p.serve("mute", func(actor.Context) {})
		p.got(p.call("hung", hello))
		p.got(p.call("mute", hello))
		p.got(errorOf(p.server.Ask(p.soon(), p.server.PID("mute"), hello)))
		p.got(errorOf(p.server.Ask(p.soon(), p.server.PID("hung"), hello)))
	}},
	{"The actor forwards the request to one that does not answer", func(p *pair) {
		_, err := p.Node(2).System.Root.SpawnNamed(handling(p.hang), "public")
		require.NoError(p.t, err)
		p.serve("gateway", func(c actor.Context) { c.Forward(p.Node(2).PID("public")) })
		p.got(p.call("gateway", hello))
	}},
	{"The link is too slow for a request, and for the one behind it", func(p *pair) {
		p.Limit(1, 0, 500e3)
		p.got(p.call("store", make([]byte, 8<<20)))
		p.got(p.call("store", hello))
	}},
	{"The link is too slow for the reply", func(p *pair) {
		p.Limit(1, 500e3, 0)
		p.serve("dump", func(c actor.Context) { c.Respond(make([]byte, 8<<20)) })
		p.got(p.call("dump", hello))
	}},
	{"The actor is too slow for its sender", func(p *pair) {
		p.serve("slow", p.hang)
		p.got(p.flood("slow"))
		p.got(p.call("slow", make([]byte, 1<<20)))
	}},
	{"The context has ended already", func(p *pair) {
		p.got(errorOf(p.client.Ask(p.within(0), p.server.PID("store"), hello)))
		p.got(p.client.Put(p.within(0), p.page(), 0, hello))
		p.got(p.session().Flush(p.within(0)))
	}},
}

var departures = []mistake{
	{"Calls meet a clean shutdown", func(p *pair) {
		stopped := make(chan error)
		go func() { stopped <- p.Stop(1) }()
		time.Sleep(time.Millisecond / 2)
		p.got(p.call("store", hello))
		require.NoError(p.t, <-stopped)
	}},
	{"Nothing listens at the port", func(p *pair) {
		p.Kill(2)
		p.got(errorOf(p.client.Ask(p.soon(), p.Node(2).PID("store"), hello)))
		p.got(errorOf(p.client.Ask(actors.FailFast(p.soon()), p.Node(2).PID("store"), hello)))
		p.got(errorOf(p.client.Dial(p.soon(), p.Node(2).Address(), "file")))
		p.got(errorOf(p.client.Connect(p.within(time.Hour), p.Node(2).Address())))
	}},
	{"Shutdown has a message for a peer that was never reached", func(p *pair) {
		p.Kill(2)
		p.client.System.Root.Send(p.Node(2).PID("store"), hello)
		p.got(p.client.Shutdown(p.within(time.Minute)))
		p.logs(p.clientLog.FilterMessageSnippet("lost"), "cause")
	}},
	{"The peer has restarted", func(p *pair) {
		ref := p.page()
		p.Kill(1)
		time.Sleep(time.Second)
		time.AfterFunc(100*time.Millisecond, func() { p.Restart(1) })
		p.got(errorOf(p.client.Ask(p.within(10*time.Second), p.server.PID("store"), hello))) // a rail's random backoff is up to 5 s
		p.got(p.client.Put(p.soon(), ref, 0, hello))
	}},
	{"The peer has been dead for 30 s", func(p *pair) {
		p.Kill(1)
		time.Sleep(time.Second)
		p.got(errorOf(p.client.Ask(p.within(time.Hour), p.server.PID("store"), hello)))
	}},
	{"A stream's peer restarts", func(p *pair) {
		require.NoError(p.t, errorOf(p.server.Listen("file")))
		conn, err := p.client.Dial(p.soon(), p.server.Address(), "file")
		require.NoError(p.t, err)
		p.Restart(1)
		p.got(errorOf(conn.Read(make([]byte, 1))))
	}},
	{"This node has shut down", func(p *pair) {
		e := p.session()
		require.NoError(p.t, p.client.Shutdown(p.soon()))
		p.got(p.call("store", hello))
		p.got(p.client.Send(p.soon(), p.server.PID("store"), hello))
		p.got(p.client.Put(p.soon(), p.page(), 0, hello))
		p.got(e.Flush(p.soon()))
		p.got(e.Err())
	}},
}

var arguments = []mistake{
	{"A target or message is nil", func(p *pair) {
		p.got(p.client.Send(p.soon(), nil, hello))
		p.got(p.client.Send(p.soon(), p.server.PID("store"), nil))
		p.got(p.call("store", nil))
	}},
	{"The sender has not registered the type", func(p *pair) { p.got(p.client.Send(p.soon(), p.server.PID("store"), order{})) }},
	{"A message is over the peer's MaxMessage", func(p *pair) { p.got(p.call("store", make([]byte, 9<<20))) }},
	{"A kind or service is unknown", func(p *pair) {
		p.got(errorOf(p.client.Spawn(p.soon(), p.server.Address(), "worker")))
		p.got(errorOf(p.client.Dial(p.soon(), p.server.Address(), "file")))
	}},
	{"A node connects to itself", func(p *pair) { p.got(errorOf(p.client.Connect(p.soon(), p.client.Address()))) }},
}
