package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

// This file is the child's side of the departures trial.

// visitCommand starts peers, each a node of its own, and has them use a server. Some then shut down. The others stay busy until the
// process is killed, and their number is the result.
const visitCommand nodeproc.Command[visits, int] = "visit"

type visits struct {
	Server       string
	Key          []byte // of the server's region
	Seed         uint64
	First, Count int
}

const (
	regionSize  = 1 << 20
	echoService = "echo"
)

// startLight starts a node with two rails on a loopback address, in a system whose registry is small.
func startLight(ip string, cfg actors.Config) (host, error) {
	cfg.Rails, cfg.Secret = []rail.Binding{rail.TCP(ip + ":0"), rail.TCP(ip + ":0")}, []byte("for this load only")
	h, err := startHost(actors.NewSystem(nodeproc.Quiet()), cfg)
	if err == nil {
		_, err = h.system.Root.SpawnNamed(actor.PropsFromFunc(echo), "echo")
	}
	return h, err
}

func visit(v visits) (staying int, err error) {
	var key rma.Key
	if err := key.UnmarshalBinary(v.Key); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	results := make(chan error, v.Count)
	for i := v.First; i < v.First+v.Count; i++ {
		p := &visitor{server: v.Server, key: key, random: rand.New(rand.NewPCG(v.Seed, uint64(i)))}
		stays := p.random.IntN(2) == 0
		if stays {
			staying++
		}
		go func() { results <- p.run(ctx, fmt.Sprint("127.77.40.", 1+i%250), stays) }()
	}
	for range v.Count {
		err = errors.Join(err, <-results)
	}
	return staying, err
}

// visitor is one short-lived peer.
type visitor struct {
	host
	server string
	key    rma.Key
	random *rand.Rand
}

func (p *visitor) run(ctx context.Context, ip string, stays bool) (err error) {
	if p.host, err = startLight(ip, actors.Config{}); err != nil {
		return err
	}
	steps := []func(context.Context) error{p.request, p.putAndGet, p.stream, p.acquaint}
	p.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if !stays {
		return p.shutdown(patience)
	}
	go func() { // so that the kill finds work in flight
		for p.request(context.Background()) == nil {
			time.Sleep(100 * time.Millisecond)
		}
	}()
	return nil
}

// payload returns up to 4 KiB, or now and then up to a region's size.
func (p *visitor) payload() []byte {
	limit := 4 << 10
	if p.random.IntN(16) == 0 {
		limit = regionSize
	}
	return bytes.Repeat([]byte{byte(p.random.Uint32())}, 1+p.random.IntN(limit))
}

func (p *visitor) request(ctx context.Context) error {
	sent := wrapperspb.Bytes(p.payload())
	reply, err := p.ask(ctx, actor.NewPID(p.server, "echo"), sent)
	if got, _ := reply.(*wrapperspb.BytesValue); err == nil && !bytes.Equal(got.GetValue(), sent.GetValue()) {
		return errors.New("the echo differs from the request")
	}
	return err
}

func (p *visitor) putAndGet(ctx context.Context) error {
	e, err := p.node.Connect(ctx, p.server)
	if err != nil {
		return err
	}
	return errors.Join(e.Put(ctx, p.key, 0, p.payload()), e.Get(ctx, p.key, 0, p.payload()))
}

// stream has bytes echoed, and leaves every other stream open.
func (p *visitor) stream(ctx context.Context) error {
	conn, err := p.node.Dial(ctx, p.server, echoService)
	if err != nil {
		return err
	}
	sent, written := p.payload(), make(chan error, 1)
	go func() {
		_, err := conn.Write(sent)
		written <- err
	}()
	_, err = io.CopyN(io.Discard, conn, int64(len(sent)))
	if err = errors.Join(err, <-written); err != nil || p.random.IntN(2) == 0 {
		return err
	}
	return conn.Close()
}

// acquaint has an actor of this peer and the server's greeter watch each other.
func (p *visitor) acquaint(ctx context.Context) error {
	greeter, greeted := actor.NewPID(p.server, "greeter"), make(chan struct{}, 1)
	p.system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started:
			c.Watch(greeter)
			c.Request(greeter, wrapperspb.String("hello"))
		case *wrapperspb.StringValue:
			greeted <- struct{}{}
		}
	}))
	select {
	case <-greeted:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("no greeting: %w", ctx.Err())
	}
}
