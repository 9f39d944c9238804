// Rolling is one of three nodes that call each other while they are upgraded. It builds against this tree and the last release.
//
// Its arguments are its settings, its own address, and those of all nodes. The settings are a list with commas of secret=TEXT, accept=TEXT,
// tls, insecure and cluster. It answers each line of its input with one line:
//
//	ready          once it serves; a member has then subscribed to every topic
//	load           starts the calls, and in a cluster the publications
//	progress       answers once more of them have succeeded
//	stop           ends them, and returns the counts as JSON
//	publish TEXT   publishes on every topic
//	await TEXT     answers once that has arrived from every topic
//	subscribe SET  subscribes a grain of that set to every topic
//	ask SET TEXT   answers once that has arrived at each of those
//	exit           shuts down
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
	"railyard/rma"
)

const (
	patience = 40 * time.Second
	callers  = 6
	topics   = 6
)

type program struct {
	node    *actors.Node
	cluster *cluster.Cluster // nil: none
	all     []string

	answered, repeated, failed atomic.Int64
	stopped                    atomic.Bool
	load                       sync.WaitGroup
	received                   sync.Map // of "TOPIC TEXT"
}

func echo(c actor.Context) {
	if m, ok := c.Message().(*wrapperspb.BytesValue); ok {
		c.Respond(m)
	}
}

// reader is a grain that answers whether a text has been published to it.
type reader map[string]bool

func (r reader) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *wrapperspb.StringValue:
		r[m.Value] = true
	case *wrapperspb.BytesValue:
		c.Respond(wrapperspb.Bool(r[string(m.Value)]))
	}
}

func readerOf(set string, topic int) string { return fmt.Sprint(topic, "-", set, "-reader") }

func (p *program) start(settings, address string) {
	cfg := actors.Config{Rails: []rail.Binding{rail.TCP(address)}}
	member := false
	for setting := range strings.SplitSeq(settings, ",") {
		switch key, value, _ := strings.Cut(setting, "="); key {
		case "tls":
			cfg.TLS = must(actors.TLSFiles(actors.TLSPaths{Certificate: "node.pem", Key: "node.key", Authorities: "ca.pem"}))
		case "insecure":
			cfg.Insecure = true
		case "secret":
			cfg.Secret = []byte(value)
		case "accept":
			cfg.AcceptSecret = []byte(value)
		case "cluster":
			member = true
		default:
			log.Fatalf("unknown setting %q", setting)
		}
	}
	cfg.Setup = func(node *actors.Node) (err error) {
		if member {
			p.cluster, err = membership.Join(node, "rolling", membership.Config{Seeds: discovery.Static(p.all...), Quorum: 2},
				cluster.WithKinds(cluster.NewKind("echo", actor.PropsFromFunc(echo)),
					cluster.NewKind("reader", actor.PropsFromProducer(func() actor.Actor { return reader{} }))))
		} else {
			_, err = node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(echo), "echo")
		}
		return err
	}
	p.node = must(actors.Start(actors.NewSystem(), cfg))
}

func (p *program) subscribe() {
	eventually("a quorum", func() bool { return p.call(0, 0) == nil })
	for topic := range topics {
		must(p.cluster.SubscribeWithReceive(fmt.Sprint(topic), func(c actor.Context) {
			if m, ok := c.Message().(*wrapperspb.StringValue); ok {
				p.received.Store(fmt.Sprint(topic, " ", m.Value), true)
			}
		}))
	}
}

// call makes a caller's nth call. Outside a cluster, one that crosses the announcement of a shutdown is rejected without running, in
// either release. Only that is repeated, once, and must then reach the next process.
func (p *program) call(caller, n int) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	request := wrapperspb.Bytes(bytes.Repeat([]byte{byte(n)}, []int{100, 100, 100 << 10}[n%3]))
	var reply *wrapperspb.BytesValue
	if p.cluster != nil {
		reply, err = grain.Ask[*wrapperspb.BytesValue](ctx, p.node, p.cluster, fmt.Sprint(caller, "-", n%8), "echo", request)
	} else {
		to := actor.NewPID(p.all[caller%len(p.all)], "echo")
		reply, err = actors.Ask[*wrapperspb.BytesValue](ctx, p.node, to, request)
		if errors.Is(err, actor.ErrDeadLetter) && !errors.Is(err, rma.ErrOutcomeUnknown) {
			p.repeated.Add(1)
			reply, err = actors.Ask[*wrapperspb.BytesValue](ctx, p.node, to, request)
		}
	}
	if err == nil && !bytes.Equal(reply.Value, request.Value) {
		return errors.New("a wrong reply")
	}
	return err
}

func (p *program) publish(topic int, text string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	reply, err := p.cluster.Publisher().Publish(ctx, fmt.Sprint(topic), wrapperspb.String(text))
	if err == nil && reply.GetStatus() != cluster.PublishStatus_Ok {
		return fmt.Errorf("a publication has the status %v", reply.GetStatus())
	}
	return err
}

// repeat runs an operation until the load is stopped.
func (p *program) repeat(pause time.Duration, operation func(n int) error) {
	p.load.Go(func() {
		for n := 0; !p.stopped.Load(); n++ {
			if err := operation(n); err != nil {
				p.failed.Add(1)
				log.Print("failed: ", err)
			} else {
				p.answered.Add(1)
			}
			time.Sleep(pause)
		}
	})
}

func (p *program) do(command, text string) {
	switch command {
	case "ready":
		if p.cluster != nil {
			p.subscribe()
		}
	case "load":
		for caller := range callers {
			p.repeat(5*time.Millisecond, func(n int) error { return p.call(caller, n) })
		}
		if p.cluster != nil {
			p.repeat(20*time.Millisecond, func(n int) error { return p.publish(n%topics, "load") })
		}
	case "progress":
		goal := p.answered.Load() + 50*callers
		eventually("progress", func() bool { return p.answered.Load() >= goal })
	case "stop":
		p.stopped.Store(true)
		p.load.Wait()
	case "publish":
		for topic := range topics {
			check(p.publish(topic, text))
		}
	case "subscribe":
		for topic := range topics {
			must(p.cluster.SubscribeByClusterIdentity(fmt.Sprint(topic), cluster.NewClusterIdentity(readerOf(text, topic), "reader")))
		}
	case "ask":
		set, text, _ := strings.Cut(text, " ")
		for topic := range topics {
			eventually(readerOf(set, topic)+" "+text, func() bool {
				got, _ := grain.Ask[*wrapperspb.BoolValue](context.Background(), p.node, p.cluster, readerOf(set, topic), "reader",
					wrapperspb.Bytes([]byte(text)))
				return got.GetValue()
			})
		}
	case "await":
		for topic := range topics {
			key := fmt.Sprint(topic, " ", text)
			eventually(key, func() bool { _, ok := p.received.Load(key); return ok })
		}
	}
}

func main() {
	p := &program{all: os.Args[3:]}
	p.start(os.Args[1], os.Args[2])
	for in := bufio.NewScanner(os.Stdin); in.Scan() && in.Text() != "exit"; {
		command, text, _ := strings.Cut(in.Text(), " ")
		p.do(command, text)
		counts := map[string]int64{"answered": p.answered.Load(), "repeated": p.repeated.Load(), "failed": p.failed.Load()}
		check(json.NewEncoder(os.Stdout).Encode(counts))
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	check(p.node.Shutdown(ctx))
	fmt.Println("stopped")
}

func eventually(what string, done func() bool) {
	for deadline := time.Now().Add(patience); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			log.Fatalf("waited in vain for %q", what)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
