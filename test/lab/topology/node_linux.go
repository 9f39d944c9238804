package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

// This file runs in the node's process. A node is idle between commands, so that a seed costs little CPU while it waits.

// The commands about a peer take its name, and first wait for a session with it.
const (
	roundCommand  nodeproc.Command[string, nodeproc.None]       = "round" // sends a message, puts random bytes and reads them back
	statusCommand nodeproc.Command[string, status]              = "status"
	burstCommand  nodeproc.Command[burst, nodeproc.None]        = "burst"
	checkCommand  nodeproc.Command[string, endpoint.PathReport] = "check"
)

// The other commands.
const (
	listeningCommand nodeproc.Command[nodeproc.None, []string] = "listening"
	meetCommand      nodeproc.Command[[]string, nodeproc.None] = "meet"    // takes a peer's name and further addresses
	whoCommand       nodeproc.Command[string, string]          = "who"     // returns the name of the node at an address, if it answers soon
	drainCommand     nodeproc.Command[string, drainResult]     = "drain"   // takes a NIC
	undrainCommand   nodeproc.Command[string, nodeproc.None]   = "undrain" // takes a NIC
)

// The events of a node.
const (
	traceEvent   nodeproc.Event[string] = "trace"
	troubleEvent nodeproc.Event[string] = "trouble" // a rail has failed or never connected
	endedEvent   nodeproc.Event[string] = "ended"   // the endpoint to this peer has ended
	faultEvent   nodeproc.Event[string] = "fault"   // a guarantee was broken
)

type nodeConfig struct {
	Rails   []string
	Address string
}

type status struct {
	Independent int
	Rails       []rail.Status
}

// burst puts at full speed for some time, and at least once.
type burst struct {
	Peer string
	Size int
	For  time.Duration
}

type drainResult string

const (
	drained  drainResult = "drained"
	lastPath drainResult = "refused"
	degraded drainResult = "refused for a degraded rail"
	notUsed  drainResult = "not used"
)

const smallPut, largePut = 3000, 1 << 20

type node struct {
	*actors.Node
	root   *actor.RootContext
	parent *nodeproc.Server

	mu    sync.Mutex
	peers map[string]*peer
}

// peer is what a node keeps of a session.
type peer struct {
	e   *endpoint.Endpoint
	key rma.Key
	// number is that of the latest message. Its upper bits tell the sessions apart. Only one round runs at a time.
	number uint64
}

const seriesShift = 20

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func startNode(parent *nodeproc.Server, config nodeConfig) (string, error) {
	runtime.GOMAXPROCS(1) // idle threads would spin
	system := actor.NewActorSystem(nodeproc.Quiet())
	n := &node{root: system.Root, parent: parent, peers: make(map[string]*peer)}
	cfg := actors.Config{Advertise: config.Address, Secret: []byte("the secret of the topology lab"), NoPolling: true}
	for _, text := range config.Rails {
		b, err := rail.ParseBinding(text)
		if err != nil {
			return "", err
		}
		cfg.Rails = append(cfg.Rails, b)
	}
	if os.Getenv("RAILYARD_LOG") != "" {
		encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "m"})
		cfg.Logger = zap.New(zapcore.NewCore(encoder, zapcore.AddSync(n), zap.DebugLevel))
	}
	var err error
	if n.Node, err = actors.Start(system, cfg); err != nil {
		return "", err
	}
	go n.forward(n.Events().Subscribe(context.Background()))
	n.serve()
	n.handleCommands()
	return n.Address(), nil
}

func (n *node) forward(events <-chan rail.Event) {
	for e := range events {
		traceEvent.Send(n.parent, e.String())
		switch e.Kind {
		case rail.EndpointDown:
			endedEvent.Send(n.parent, e.Peer)
		case rail.RailDown, rail.RailNeverUp:
			troubleEvent.Send(n.parent, e.String())
		default:
		}
	}
}

func (n *node) handleCommands() {
	none := nodeproc.None{}
	roundCommand.Handle(n.parent, n.round)
	burstCommand.Handle(n.parent, n.burst)
	drainCommand.Handle(n.parent, n.drain)
	undrainCommand.Handle(n.parent, func(nic string) (nodeproc.None, error) { return none, n.Undrain(nic) })
	meetCommand.Handle(n.parent, func(addresses []string) (nodeproc.None, error) { return none, n.AddPeer(addresses...) })
	statusCommand.Handle(n.parent, func(name string) (status, error) {
		e := n.connect(name).e
		return status{e.IndependentPaths(), e.Rails()}, nil
	})
	checkCommand.Handle(n.parent, func(name string) (endpoint.PathReport, error) {
		return n.connect(name).e.CheckPaths(context.Background())
	})
	listeningCommand.Handle(n.parent, func(nodeproc.None) (list []string, _ error) {
		for _, nic := range n.Snapshot().NICs {
			list = append(list, nic.Address)
		}
		return list, nil
	})
	whoCommand.Handle(n.parent, func(address string) (string, error) {
		answer, _ := n.ask(address, wrapperspb.String("")).(*wrapperspb.StringValue)
		return answer.GetValue(), nil
	})
}

// Write puts a line of the log into the trace.
func (n *node) Write(b []byte) (int, error) {
	traceEvent.Send(n.parent, string(bytes.TrimSpace(b)))
	return len(b), nil
}

// serve gives each peer a region, tells the node's name, and checks that the messages of each series arrive once and in order.
func (n *node) serve() {
	keys, last := make(map[string][]byte), make(map[uint64]uint64)
	must(n.root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *wrapperspb.BoolValue:
			from := c.Sender().GetAddress()
			if keys[from] == nil {
				keys[from] = must(must(n.Register(make([]byte, smallPut+largePut), rma.RemoteRead|rma.RemoteWrite)).Key().MarshalBinary())
			}
			c.Respond(wrapperspb.Bytes(keys[from]))
		case *wrapperspb.StringValue:
			c.Respond(wrapperspb.String(n.Address()))
		case *wrapperspb.UInt64Value:
			if before, known := last[m.Value>>seriesShift]; known && m.Value != before+1 {
				faultEvent.Send(n.parent, fmt.Sprintf("message %x came after %x", m.Value, before))
			}
			last[m.Value>>seriesShift] = m.Value
		}
	}), "target"))
}

// ask returns the answer of the node at an address, or nil.
func (n *node) ask(address string, question any) any {
	answer, _ := n.root.RequestFuture(actor.NewPID(address, "target"), question, 300*time.Millisecond).Result()
	return answer
}

// connect returns the live session with a peer, and waits for one if necessary.
func (n *node) connect(name string) *peer {
	for ; ; time.Sleep(50 * time.Millisecond) {
		n.mu.Lock()
		p := n.peers[name]
		n.mu.Unlock()
		if p != nil && p.e.Err() == nil {
			return p
		}
		e, err := n.Connect(context.Background(), name)
		if err != nil {
			traceEvent.Send(n.parent, "Connect: "+err.Error())
			continue
		}
		if b, ok := n.ask(name, wrapperspb.Bool(true)).(*wrapperspb.BytesValue); ok {
			p := &peer{e: e, number: uint64(time.Now().UnixNano()) << seriesShift}
			must(0, p.key.UnmarshalBinary(b.Value))
			n.mu.Lock()
			n.peers[name] = p
			n.mu.Unlock()
			return p
		}
	}
}

// round returns once a round has succeeded, in this session or a later one.
func (n *node) round(name string) (none nodeproc.None, _ error) {
	ctx, sent, back := context.Background(), make([]byte, smallPut), make([]byte, smallPut)
	for {
		p := n.connect(name)
		p.number++
		n.root.Send(actor.NewPID(name, "target"), wrapperspb.UInt64(p.number))
		must(rand.Read(sent))
		err := p.e.Put(ctx, p.key, 0, sent)
		if err == nil {
			err = p.e.Get(ctx, p.key, 0, back)
		}
		if err == nil && bytes.Equal(sent, back) {
			return none, nil
		}
		if err == nil || p.e.Err() == nil {
			faultEvent.Send(n.parent, fmt.Sprint("a put was not read back on a live endpoint: ", err))
			return none, errors.New("the round has failed")
		}
	}
}

var zeros [largePut]byte

func (n *node) burst(b burst) (none nodeproc.None, err error) {
	p := n.connect(b.Peer)
	for end := time.Now().Add(b.For); ; {
		if err := p.e.Put(context.Background(), p.key, smallPut, zeros[:b.Size]); err != nil {
			faultEvent.Send(n.parent, "a put of a burst failed: "+err.Error()) // the caller retries errors, but not faults
			return none, err
		}
		if time.Now().After(end) {
			return none, nil
		}
	}
}

func (n *node) drain(nic string) (drainResult, error) {
	switch err := n.Drain(context.Background(), nic); {
	case errors.Is(err, rail.ErrLastPath):
		traceEvent.Send(n.parent, err.Error())
		if strings.Contains(err.Error(), " is degraded") {
			return degraded, nil
		}
		return lastPath, nil
	case errors.Is(err, rail.ErrUnknownNIC):
		return notUsed, nil
	default:
		return drained, err
	}
}
