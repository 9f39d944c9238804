package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"os"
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
)

// This file is the node process. It reads commands from stdin, and writes a line of JSON for each answer and event.

const nodeArgument = "node"

type nodeConfig struct {
	Rails   []string
	Address string
	// Peer is the address in the peer's PIDs, and Others are further addresses that the node is given for it.
	Peer   string
	Others []string
}

// line is what a node prints.
type line struct {
	// Verified is when a round of the load began that has now been verified.
	Verified time.Time `json:",omitzero"`
	Event    string    `json:",omitempty"`
	Ended    bool      `json:",omitempty"`
	Fault    string    `json:",omitempty"`
	Answer   *status   `json:",omitempty"`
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
	root *actor.RootContext
	mu   sync.Mutex // for stdout
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// serveIfNode runs the node and exits, if this process was started as one.
func serveIfNode() {
	if len(os.Args) != 3 || os.Args[1] != nodeArgument {
		return
	}
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	n := &node{root: system.Root}
	must(0, json.Unmarshal([]byte(os.Args[2]), &n.nodeConfig))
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
			n.print(line{Event: e.String(), Ended: e.Kind == rail.EndpointDown})
		}
	}()
	n.serve()
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		n.print(line{Answer: n.obey(in.Text())})
	}
	os.Exit(0)
}

// Write puts a line of the log into the trace.
func (n *node) Write(b []byte) (int, error) {
	n.print(line{Event: string(bytes.TrimSpace(b))})
	return len(b), nil
}

func (n *node) print(l line) {
	n.mu.Lock()
	defer n.mu.Unlock()
	must(0, json.NewEncoder(os.Stdout).Encode(l))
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
				n.print(line{Fault: fmt.Sprintf("message %x came after %x", m.Value, before)})
			}
			last[m.Value>>seriesShift] = m.Value
		}
	}), "target"))
}

const seriesShift = 20

func (n *node) obey(command string) *status {
	s := &status{}
	switch command {
	case "ping":
		return s
	case "load":
		go n.load()
		return s
	}
	e, key := n.connect()
	switch command {
	case "burst":
		data := make([]byte, burstPut)
		for end := time.Now().Add(burstTime); time.Now().Before(end); {
			must(0, e.Put(context.Background(), key, smallPut, data))
		}
	case "check":
		s.Check = must(e.CheckPaths(context.Background()))
	}
	s.Independent = e.IndependentPaths()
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
			n.print(line{Event: "Connect: " + err.Error()})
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
				n.print(line{Verified: began})
				time.Sleep(100 * time.Millisecond)
			case err == nil || e.Err() == nil:
				n.print(line{Fault: fmt.Sprint("a put was not read back on a live endpoint: ", err)})
				return
			}
		}
	}
}
