package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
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

// This file runs in the node's process.

// The commands of a node. All but load first wait for a session with the peer.
const (
	loadCommand   nodeproc.Command[nodeproc.None, status] = "load" // starts the verified load
	statusCommand nodeproc.Command[nodeproc.None, status] = "status"
	burstCommand  nodeproc.Command[nodeproc.None, status] = "burst" // puts at full speed for burstTime
	checkCommand  nodeproc.Command[nodeproc.None, status] = "check" // fills in status.Check
)

// The events of a node.
const (
	verifiedEvent nodeproc.Event[time.Time] = "verified" // with the start of the round that the load has verified
	traceEvent    nodeproc.Event[string]    = "trace"
	endedEvent    nodeproc.Event[string]    = "ended" // the endpoint has ended
	faultEvent    nodeproc.Event[string]    = "fault" // a guarantee was broken
)

type nodeConfig struct {
	Rails   []string
	Address string
	// Peer is the address in the peer's PIDs, and Others are further addresses that the node is given for it.
	Peer   string
	Others []string
}

type status struct {
	Independent, Up, Rails int
	Check                  endpoint.PathReport
}

const (
	smallPut, burstPut = 3000, 1 << 20
	burstTime          = 400 * time.Millisecond
)

type node struct {
	nodeConfig
	*actors.Node
	root   *actor.RootContext
	parent *nodeproc.Server
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func startNode(parent *nodeproc.Server, config nodeConfig) (string, error) {
	system := actor.NewActorSystem(nodeproc.Quiet())
	n := &node{nodeConfig: config, root: system.Root, parent: parent}
	cfg := actors.Config{Advertise: n.nodeConfig.Address, Secret: []byte("the secret of the topology lab"), NoPolling: true,
		Peers: [][]string{append([]string{n.Peer}, n.Others...)}}
	for _, text := range n.Rails {
		cfg.Rails = append(cfg.Rails, must(rail.ParseBinding(text)))
	}
	if os.Getenv("RAILYARD_LOG") != "" {
		encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "m"})
		cfg.Logger = zap.New(zapcore.NewCore(encoder, zapcore.AddSync(n), zap.DebugLevel))
	}
	n.Node = must(actors.Start(system, cfg))
	events := n.Events().Subscribe(context.Background())
	go func() {
		for e := range events {
			traceEvent.Send(parent, e.String())
			if e.Kind == rail.EndpointDown {
				endedEvent.Send(parent, e.String())
			}
		}
	}()
	n.serve()
	loadCommand.Handle(parent, func(nodeproc.None) (status, error) {
		go n.load()
		return status{}, nil
	})
	statusCommand.Handle(parent, func(nodeproc.None) (status, error) {
		e, _ := n.connect()
		return statusOf(e), nil
	})
	burstCommand.Handle(parent, n.burst)
	checkCommand.Handle(parent, n.check)
	return n.Node.Address(), nil
}

// Write puts a line of the log into the trace.
func (n *node) Write(b []byte) (int, error) {
	traceEvent.Send(n.parent, string(bytes.TrimSpace(b)))
	return len(b), nil
}

// serve hands out the key of a region, and checks that the messages of each series arrive once and in order.
func (n *node) serve() {
	key := must(must(n.Register(make([]byte, smallPut+burstPut), rma.RemoteRead|rma.RemoteWrite)).Key().MarshalBinary())
	last := make(map[uint64]uint64)
	must(n.root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *wrapperspb.BoolValue:
			c.Respond(wrapperspb.Bytes(key))
		case *wrapperspb.UInt64Value:
			if before, known := last[m.Value>>seriesShift]; known && m.Value != before+1 {
				faultEvent.Send(n.parent, fmt.Sprintf("message %x came after %x", m.Value, before))
			}
			last[m.Value>>seriesShift] = m.Value
		}
	}), "target"))
}

const seriesShift = 20

func (n *node) burst(nodeproc.None) (status, error) {
	e, key := n.connect()
	data := make([]byte, burstPut)
	for end := time.Now().Add(burstTime); time.Now().Before(end); {
		if err := e.Put(context.Background(), key, smallPut, data); err != nil {
			faultEvent.Send(n.parent, "a put of a burst failed: "+err.Error()) // the caller retries errors, but not faults
			return status{}, err
		}
	}
	return statusOf(e), nil
}

func (n *node) check(nodeproc.None) (status, error) {
	e, _ := n.connect()
	report, err := e.CheckPaths(context.Background())
	s := statusOf(e)
	s.Check = report
	return s, err
}

func statusOf(e *endpoint.Endpoint) status {
	s := status{Independent: e.IndependentPaths()}
	for _, r := range e.Rails() {
		if s.Rails++; r.State == rail.Up || r.State == rail.Probation {
			s.Up++
		}
	}
	return s
}

func (n *node) connect() (*endpoint.Endpoint, rma.Key) {
	for ; ; time.Sleep(20 * time.Millisecond) {
		e, err := n.Connect(context.Background(), n.Peer)
		if err != nil {
			traceEvent.Send(n.parent, "Connect: "+err.Error())
			continue
		}
		answer, _ := n.root.RequestFuture(actor.NewPID(n.Peer, "target"), wrapperspb.Bool(true), 300*time.Millisecond).Result()
		if b, ok := answer.(*wrapperspb.BytesValue); ok {
			var key rma.Key
			must(0, key.UnmarshalBinary(b.Value))
			return e, key
		}
	}
}

// load sends a numbered message, puts random bytes and reads them back, ten times a second.
func (n *node) load() {
	ctx, sent, back := context.Background(), make([]byte, smallPut), make([]byte, smallPut)
	for {
		e, key := n.connect()
		for number := uint64(time.Now().UnixMicro()) << seriesShift; e.Err() == nil; number++ {
			began := time.Now()
			n.root.Send(actor.NewPID(n.Peer, "target"), wrapperspb.UInt64(number))
			must(rand.Read(sent))
			err := e.Put(ctx, key, 0, sent)
			if err == nil {
				err = e.Get(ctx, key, 0, back)
			}
			switch {
			case err == nil && bytes.Equal(sent, back):
				verifiedEvent.Send(n.parent, began)
				time.Sleep(100 * time.Millisecond)
			case err == nil || e.Err() == nil:
				faultEvent.Send(n.parent, fmt.Sprint("a put was not read back on a live endpoint: ", err))
				return
			}
		}
	}
}
