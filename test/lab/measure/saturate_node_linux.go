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

	"railyard/rail"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

// floodRole makes a node run loads at full speed, and serve those of others. Hosts has the address of each NIC.
type floodRole struct{ Hosts []string }

// floodJob is a load on another node.
type floodJob struct {
	Load, Node string
}

// floodCounts are a node's totals. Each byte is counted at one end: in Sent when its operation completes, or else in Received.
type floodCounts struct {
	Sent, Received int64
	Lost           []string
	Wire           wireTotals
}

// wireTotals is what a node has written to its rails, and the part of it that it sent again to pass a late rail.
type wireTotals struct {
	All    float64 `json:"bytes_out"`
	Copies float64 `json:"message_copy_bytes"`
}

const (
	floodCommand      nodeproc.Command[floodJob, struct{}]    = "load"
	floodCountCommand nodeproc.Command[struct{}, floodCounts] = "count"
)

// floodNode is a node with a floodRole.
type floodNode struct {
	node
	hosts          []string
	sent, received atomic.Int64

	mu   sync.Mutex
	lost []string
}

func (role floodRole) serve(base node) {
	n := &floodNode{node: base, hosts: role.Hosts}
	go n.recordLosses(n.Events().Subscribe(context.Background()))
	n.spawnTargets()
	floodCommand.Handle(n.commands, func(j floodJob) (struct{}, error) {
		floodLoads[j.Load](n, j)
		return struct{}{}, nil
	})
	floodCountCommand.Handle(n.commands, func(struct{}) (floodCounts, error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		return floodCounts{Sent: n.sent.Load(), Received: n.received.Load(), Lost: n.lost, Wire: n.wireTotals()}, nil
	})
}

// wireTotals goes through JSON, so that the program also builds with releases that lack the second field.
func (n *floodNode) wireTotals() (w wireTotals) {
	try(json.Unmarshal(must(json.Marshal(n.Snapshot().Totals)), &w))
	return w
}

func (n *floodNode) recordLosses(events <-chan rail.Event) {
	for e := range events {
		if e.Kind == rail.RailRetired {
			n.mu.Lock()
			n.lost = append(n.lost, fmt.Sprintf("rail %d: %v", e.Rail, e.Cause))
			n.mu.Unlock()
		}
	}
}

func (n *floodNode) spawnTargets() {
	ref := n.Ref(must(n.Register(make([]byte, floodBlock), rma.RemoteRead|rma.RemoteWrite)))
	spawn := func(name string, handle func(c actor.Context, m []byte)) {
		n.spawn(name, func(c actor.Context) {
			if m, ok := c.Message().([]byte); ok {
				handle(c, m)
			}
		})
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
func (n *floodNode) serveTCP() (addresses []string) {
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
func (n *floodNode) drain(l net.Listener) {
	for {
		go func(conn io.Reader) {
			for block := make([]byte, floodBlock); ; {
				k, err := conn.Read(block)
				if err != nil {
					return // the other process has been killed, at the end of the measurement
				}
				n.received.Add(int64(k))
			}
		}(must(l.Accept()))
	}
}
