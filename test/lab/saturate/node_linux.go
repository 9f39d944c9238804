package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

// nodeConfig is what a node's process starts with: the address of each NIC.
type nodeConfig struct{ Hosts []string }

// job is a load on another node.
type job struct {
	Load, Node string
}

// counts are a node's totals. Each byte is counted at one end: in Sent when its operation completes, or else in Received.
type counts struct {
	Sent, Received int64
	Lost           []string
	Wire           wireBytes
}

// wireBytes is what a node has written to its rails, and the part of it that it sent again to pass a late rail.
type wireBytes struct {
	All    float64 `json:"bytes_out"`
	Copies float64 `json:"message_copy_bytes"`
}

const (
	startCommand nodeproc.Command[job, struct{}]    = "load"
	countCommand nodeproc.Command[struct{}, counts] = "count"
)

// node runs loads, and serves those of others.
type node struct {
	*actors.Node
	hosts          []string
	sent, received atomic.Int64

	mu   sync.Mutex
	lost []string
}

func startNode(s *nodeproc.Server, config nodeConfig) (string, error) {
	system := actor.NewActorSystem(nodeproc.Quiet())
	cfg := actors.Config{Secret: []byte("the same on all nodes")}
	for _, host := range config.Hosts {
		cfg.Rails = append(cfg.Rails, rail.TCP(host+":0"))
	}
	n := &node{Node: must(actors.Start(system, cfg)), hosts: config.Hosts}
	go n.recordLosses(n.Events().Subscribe(context.Background()))
	n.serve(system.Root)
	startCommand.Handle(s, func(j job) (struct{}, error) {
		loads[j.Load](n, j)
		return struct{}{}, nil
	})
	countCommand.Handle(s, func(struct{}) (counts, error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		return counts{Sent: n.sent.Load(), Received: n.received.Load(), Lost: n.lost, Wire: n.wireBytes()}, nil
	})
	return n.Address(), nil
}

// wireBytes goes through JSON, so that the program also builds with releases that lack the second field.
func (n *node) wireBytes() (w wireBytes) {
	check(json.Unmarshal(must(json.Marshal(n.Snapshot().Totals)), &w))
	return w
}

func (n *node) recordLosses(events <-chan rail.Event) {
	for e := range events {
		if e.Kind == rail.RailRetired {
			n.mu.Lock()
			n.lost = append(n.lost, fmt.Sprintf("rail %d: %v", e.Rail, e.Cause))
			n.mu.Unlock()
		}
	}
}

func (n *node) serve(root *actor.RootContext) {
	ref := n.Ref(must(n.Register(make([]byte, blockSize), rma.RemoteRead|rma.RemoteWrite)))
	spawn := func(name string, handle func(c actor.Context, m []byte)) {
		must(root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if m, ok := c.Message().([]byte); ok {
				handle(c, m)
			}
		}), name))
	}
	spawn("memory", func(c actor.Context, _ []byte) { c.Respond(ref) })
	addresses := n.serveTCP()
	spawn("addresses", func(c actor.Context, _ []byte) { c.Respond([]byte(strings.Join(addresses, " "))) })
	spawn("sink", func(c actor.Context, m []byte) {
		n.received.Add(int64(len(m)))
		if c.Sender() != nil {
			c.Respond(m)
		}
	})
	for _, name := range workers() {
		spawn(name, func(c actor.Context, m []byte) {
			n.received.Add(int64(len(m)))
			c.Respond([]byte{byte(compute(uint64(len(m))))})
		})
	}
	go n.drain(must(n.Listen("sink")))
}

// serveTCP accepts plain connections on each NIC, and returns their addresses.
func (n *node) serveTCP() (addresses []string) {
	for _, host := range n.hosts {
		var config net.ListenConfig
		config.SetMultipathTCP(false)
		l := must(config.Listen(context.Background(), "tcp", net.JoinHostPort(host, "0")))
		addresses = append(addresses, l.Addr().String())
		go n.drain(l)
	}
	return addresses
}

// drain counts what arrives on a listener's connections.
func (n *node) drain(l net.Listener) {
	for {
		go func(conn io.Reader) {
			for block := make([]byte, blockSize); ; {
				k, err := conn.Read(block)
				if err != nil {
					return // the other process has been killed, at the end of the measurement
				}
				n.received.Add(int64(k))
			}
		}(must(l.Accept()))
	}
}
