package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
)

const (
	kind  = "counter" // of our grains
	topic = "news"
	// quorum is more than half of the three members.
	quorum = 2
	// callTime is long enough for a dead member's grains to move.
	callTime = 15 * time.Second
	endTime  = 25 * time.Second
)

// settings are a member's.
type settings struct {
	name    string
	address string // of its first rail
	seeds   []string
}

// member is one process of the cluster.
type member struct {
	system  *actor.ActorSystem
	node    *actors.Node
	cluster *cluster.Cluster
}

// join starts a member. The cluster starts in Setup, so that no call arrives before it exists.
func join(s settings) (*member, error) {
	m := &member{system: actors.NewSystem(actor.WithLoggerFactory(s.logger))}
	var err error
	m.node, err = actors.Start(m.system, actors.Config{
		Name:   s.name,
		Rails:  []rail.Binding{rail.TCP(s.address), rail.TCP("127.0.0.1:0")},
		Secret: []byte("known to members only"),
		Setup: func(node *actors.Node) (err error) {
			cfg := membership.Config{Seeds: discovery.Static(s.seeds...), Quorum: quorum}
			m.cluster, err = membership.Join(node, "orchard", cfg, cluster.WithKinds(cluster.NewKind(kind, counters())))
			return err
		},
	})
	return m, err
}

// leave hands over the member's grains, and stops its node.
func (m *member) leave() error {
	ctx, done := context.WithTimeout(context.Background(), endTime)
	defer done()
	return m.node.Shutdown(ctx)
}

// counters are grains that count their calls, in memory: one that moves to another member begins again.
func counters() *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return new(counter) })
}

type counter struct{ calls int }

// Receive implements actor.Actor.
func (c *counter) Receive(ctx actor.Context) {
	if _, ok := ctx.Message().(*emptypb.Empty); ok {
		c.calls++
		ctx.Respond(wrapperspb.String(fmt.Sprintf("%d at %s", c.calls, ctx.Self().Address)))
	}
}

// serve is a member that does what the lines of its input say, and answers each with a line.
func serve(ctx context.Context, s settings, in io.Reader, out io.Writer) error {
	m, err := join(s)
	if err != nil {
		return err
	}
	lines := make(chan string)
	go func() {
		defer close(lines)
		for scan := bufio.NewScanner(in); scan.Scan(); {
			lines <- scan.Text()
		}
	}()
	tell := printer(out)
	tell("ready %s", m.node.Address())
	for {
		select {
		case <-ctx.Done():
			return m.leave()
		case line, ok := <-lines:
			if !ok {
				return m.leave()
			}
			m.obey(ctx, line, tell)
		}
	}
}

func (m *member) obey(ctx context.Context, line string, tell func(string, ...any)) {
	command, rest, _ := strings.Cut(line, " ")
	switch command {
	case "members":
		tell("members %d", m.node.Snapshot().Cluster.Members)
	case "call":
		ctx, done := context.WithTimeout(ctx, callTime)
		defer done()
		answer, err := grain.Ask[*wrapperspb.StringValue](ctx, m.node, m.cluster, rest, kind, &emptypb.Empty{})
		report(tell, "answer "+answer.GetValue(), err)
	case "subscribe":
		_, err := m.cluster.SubscribeWithReceive(topic, func(ctx actor.Context) {
			if text, ok := ctx.Message().(*wrapperspb.StringValue); ok {
				tell("heard %s", text.GetValue())
			}
		})
		report(tell, "subscribed", err)
	case "publish":
		_, err := m.cluster.Publisher().Publish(ctx, topic, wrapperspb.String(rest))
		report(tell, "published", err)
	default:
		tell("failed unknown command %q", command)
	}
}

func report(tell func(string, ...any), done string, err error) {
	if err != nil {
		tell("failed %v", err)
		return
	}
	tell("%s", done)
}

// printer prints whole lines, from any goroutine.
func printer(out io.Writer) func(format string, args ...any) {
	var mu sync.Mutex
	return func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(out, format+"\n", args...)
	}
}

// logger writes the warnings and errors of protoactor and of the node.
func (s settings) logger(*actor.ActorSystem) *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", s.name)
}
