package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
	"railyard/test/lab/trial"
)

const (
	port, echoPort = 7400, 7401
	patience       = time.Minute
	putSize        = 256 << 10
	putters        = 16
	requestEvery   = 10 * time.Millisecond
)

// nodeConfig is what a node's process starts with.
type nodeConfig struct {
	Server            bool
	NICs, Connections int
	Without           []string // features
	// Standby puts every NIC but the first on standby, so that it is known which one is in use.
	Standby bool
}

// The commands of a client.
const (
	// loadCommand starts puts, and requests beside them: on the rails and, if its argument is true, on a TCP connection too.
	loadCommand nodeproc.Command[bool, nodeproc.None] = "load"
	// figuresCommand returns the figures since its previous call.
	figuresCommand nodeproc.Command[nodeproc.None, figures] = "figures"
	// askCommand makes one request, and returns how long it took.
	askCommand nodeproc.Command[nodeproc.None, time.Duration] = "ask"
)

type figures struct {
	Requests, Plain []time.Duration // latencies on the rails, and on the TCP connection
	Bytes           int
	Stalls          map[int]time.Duration // by NIC: the longest of its failovers
}

type client struct {
	root *actor.RootContext
	peer *endpoint.Endpoint

	mu     sync.Mutex
	recent figures
}

func startNode(s *nodeproc.Server, config nodeConfig) (string, error) {
	system := actor.NewActorSystem(nodeproc.Quiet())
	cfg := actors.Config{Secret: []byte("the same on all nodes of the lab"), DisableFeatures: config.Without}
	for i := range config.NICs {
		address := fmt.Sprintf("%s:0", lab.CardAddress(lab.A, i))
		if config.Server {
			address = serverAddress(i, port)
		}
		options := []rail.BindingOption{rail.WithConnections(config.Connections)}
		if config.Standby && i > 0 {
			options = append(options, rail.WithRole(rail.Standby))
		}
		cfg.Rails = append(cfg.Rails, rail.TCP(address, options...))
	}
	node := must(actors.Start(system, cfg))
	if config.Server {
		serve(system, node)
		return node.Address(), nil
	}
	c := &client{root: system.Root, peer: must(node.Connect(context.Background(), serverAddress(0, port)))}
	c.awaitRails(config.NICs * config.Connections)
	c.take()
	go c.watch(node.Events().Subscribe(context.Background()))
	loadCommand.Handle(s, func(plain bool) (nodeproc.None, error) { return nodeproc.None{}, c.load(plain) })
	figuresCommand.Handle(s, func(nodeproc.None) (figures, error) { return c.take(), nil })
	askCommand.Handle(s, func(nodeproc.None) (time.Duration, error) {
		began := time.Now()
		c.ask()
		return time.Since(began), nil
	})
	return node.Address(), nil
}

func serverAddress(nic, port int) string {
	return fmt.Sprintf("%s:%d", lab.CardAddress(lab.B, nic), port)
}

// serve answers each request with its region's key, and echoes what arrives on one plain connection.
func serve(system *actor.ActorSystem, node *actors.Node) {
	key := must(must(node.Register(make([]byte, putters*putSize), rma.RemoteWrite)).Key().MarshalBinary())
	must(system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			c.Respond(key)
		}
	}), "keeper"))
	listener := must(net.Listen("tcp", serverAddress(0, echoPort)))
	go func() {
		conn := must(listener.Accept())
		_, _ = io.Copy(conn, conn) // until the client is killed
	}()
}

func (c *client) awaitRails(n int) {
	up := func() int {
		return len(slices.DeleteFunc(c.peer.Rails(), func(r rail.Status) bool { return r.State != rail.Up }))
	}
	for began := time.Now(); up() < n; time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > patience {
			try(fmt.Errorf("want %d rails, have %v", n, c.peer.Rails()))
		}
	}
}

func (c *client) record(change func(*figures)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.recent)
}

func (c *client) take() (taken figures) {
	c.record(func(f *figures) { taken, *f = *f, figures{Stalls: map[int]time.Duration{}} })
	return taken
}

func (c *client) watch(events <-chan rail.Event) {
	for e := range events {
		if nic := trial.Rail(e.Remote); e.Kind == rail.RailRetired {
			c.record(func(f *figures) { f.Stalls[nic] = max(f.Stalls[nic], e.Gap) })
		}
	}
}

func (c *client) ask() []byte {
	return must(c.root.RequestFuture(actor.NewPID(c.peer.Address(), "keeper"), make([]byte, 64), patience).Result()).([]byte)
}

func (c *client) load(plain bool) error {
	var key rma.Key
	if err := key.UnmarshalBinary(c.ask()); err != nil {
		return err
	}
	for i := range uint64(putters) {
		go func() {
			for data := make([]byte, putSize); ; {
				try(c.peer.Put(context.Background(), key, i*putSize, data))
				c.record(func(f *figures) { f.Bytes += putSize })
			}
		}()
	}
	go c.repeat(func() { c.ask() }, func(f *figures, d time.Duration) { f.Requests = append(f.Requests, d) })
	if plain {
		conn, data := must(net.Dial("tcp", serverAddress(0, echoPort))), make([]byte, 64)
		go c.repeat(func() {
			must(conn.Write(data))
			must(io.ReadFull(conn, data))
		}, func(f *figures, d time.Duration) { f.Plain = append(f.Plain, d) })
	}
	return nil
}

func (c *client) repeat(request func(), note func(*figures, time.Duration)) {
	for ; ; time.Sleep(requestEvery) {
		began := time.Now()
		request()
		c.record(func(f *figures) { note(f, time.Since(began)) })
	}
}
