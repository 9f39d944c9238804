// Feed is a server with its client, which its README.md explains. It publishes quotes, and can be restarted under load:
//
//	go run ./examples/feed -rail 127.0.0.1:7400
//	go run ./examples/feed -server 127.0.0.1:7400 -work 500ms
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

var (
	rails  []rail.Binding
	server = flag.String("server", "", "be a client of the server at this address")
	work   = flag.Duration("work", 0, "how long a client takes for each quote")
	load   = flag.Duration("load", 0, "how long a server takes to load its state")
	every  = flag.Duration("every", 100*time.Millisecond, "the time between a server's quotes, or a client's calls")
	secret = []byte(os.Getenv("FEED_SECRET"))
)

type (
	quote     struct{ Number int }
	subscribe struct{}
	getLatest struct{}
)

func main() {
	flag.Func("secret-file", "a `file` with the secret that all nodes share (default: $FEED_SECRET)", func(path string) (err error) {
		secret, err = actors.SecretFile(path)
		return err
	})
	flag.Func("rail", "a local address or NIC, such as eth1:7400; repeat for each NIC (default 127.0.0.1:0)", func(text string) error {
		binding, err := rail.ParseBinding(text)
		rails = append(rails, binding)
		return err
	})
	flag.Parse()
	if rails == nil {
		rails = []rail.Binding{rail.TCP("127.0.0.1:0")}
	}
	running, release := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer release()
	if *server == "" {
		runServer(running)
	} else {
		runClient(running)
	}
}

func start(setup func(*actors.Node) error) *actors.Node {
	cfg := actors.Config{
		Rails:        rails,
		Setup:        setup,
		Secret:       secret,
		JSONTypes:    map[string]any{"quote": quote{}, "subscribe": subscribe{}, "get-latest": getLatest{}},
		EndOnRefusal: *server == "", // a server gives up on a crashed client at once, but a client waits for its server
	}
	node, err := actors.Start(actors.NewSystem(), cfg)
	if errors.Is(err, actors.ErrConfig) && len(secret) == 0 {
		log.Fatal(err, "; neither -secret-file nor $FEED_SECRET is set")
	}
	if err != nil {
		log.Fatal(err)
	}
	return node
}

func stop(node *actors.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second) // not the signal's context, which has ended
	defer cancel()
	if err := node.Shutdown(ctx); err != nil {
		log.Print("shutdown: ", err) // the node has stopped, but a peer did not confirm everything
	}
}

func runServer(running context.Context) {
	var pid *actor.PID
	node := start(func(node *actors.Node) (err error) { // clients wait until this has returned
		time.Sleep(*load)
		props := actor.PropsFromProducer(func() actor.Actor { return &feed{subscribers: make(map[string]*subscriber)} })
		pid, err = node.ActorSystem().Root.SpawnNamed(props, "feed")
		return err
	})
	defer stop(node)
	for number := 1; running.Err() == nil; number++ {
		node.ActorSystem().Root.Send(pid, quote{number})
		time.Sleep(*every)
	}
}

// maxLag is how many quotes a subscriber may have yet to process.
const maxLag = 4

type feed struct {
	latest      quote
	subscribers map[string]*subscriber
}

type subscriber struct {
	pid  *actor.PID
	sent quote // the last one
	lag  int   // quotes without an answer
}

func (f *feed) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case getLatest:
		c.Respond(f.latest)
	case subscribe:
		s := &subscriber{pid: c.Sender()}
		f.subscribers[s.pid.String()] = s
		c.Watch(s.pid)
		f.update(c, s)
		fmt.Println("subscribers:", len(f.subscribers))
	case *actor.Terminated:
		delete(f.subscribers, m.Who.String())
		fmt.Println("subscribers:", len(f.subscribers))
	case quote:
		f.latest = m
		for _, s := range f.subscribers {
			f.update(c, s)
		}
	case *actors.Answer:
		s := m.Tag.(*subscriber)
		s.lag--
		if m.Err == nil && f.subscribers[s.pid.String()] == s {
			f.update(c, s)
		}
	}
}

// update sends the latest quote, unless the subscriber has it or lags too far. It never waits.
func (f *feed) update(c actor.Context, s *subscriber) {
	if s.sent == f.latest || s.lag == maxLag {
		return
	}
	if err := actors.NodeOf(c).AskAsync(context.Background(), s.pid, f.latest, c.Self(), s); err != nil {
		return // not sent, as when the subscriber is leaving: the next quote tries again
	}
	s.sent = f.latest
	s.lag++
}

func runClient(running context.Context) {
	node := start(nil)
	defer stop(node)
	source := actor.NewPID(*server, "feed")
	node.ActorSystem().Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started, *actor.ReceiveTimeout:
			c.CancelReceiveTimeout()
			c.Watch(source) // first, so that Terminated follows if the server misses the request
			c.Request(source, subscribe{})
		case *actor.Terminated:
			c.SetReceiveTimeout(100 * time.Millisecond) // subscribe again after a pause
		case quote:
			time.Sleep(*work)
			fmt.Println("quote:", m.Number)
			c.Respond(nil)
		}
	}))
	for ; running.Err() == nil; time.Sleep(*every) {
		ctx, cancel := context.WithTimeout(running, 30*time.Second) // long enough for a restart
		latest, err := actors.Ask[quote](ctx, node, source, getLatest{})
		cancel()
		if err == nil {
			fmt.Println("latest:", latest.Number)
		} else if running.Err() == nil {
			fmt.Println("failed:", err)
		}
	}
}
