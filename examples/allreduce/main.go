// Allreduce gives each member of a group the sum of all members' vectors, and goes on when a cable is cut or a member dies.
//
//	go run ./examples/allreduce
//
// It starts four member processes with three rails each, and checks every sum to the last bit. In the middle of a round it cuts a cable,
// in another it makes a cable silent, and in a third it kills a member. The owner then repeats that round with those who are left.
// It exits with 1 if a check fails. The application is reduce.go.
//
// On real hosts, start the members, and then the owner. All need the same RAILYARD_SECRET.
//
//	allreduce -member -rail 10.0.0.2:7400 -rail 10.0.1.2:7400
//	allreduce -rail 10.0.0.1:7400 -rail 10.0.1.1:7400 10.0.0.2:7400 10.0.0.3:7400
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rail"
)

// roundLimit bounds one attempt at a round, and maxAttempts their number.
const roundLimit, maxAttempts = time.Minute, 10

func main() {
	var rails []rail.Binding
	flag.Func("rail", "an `address` to listen at; repeat it for each NIC", func(address string) error {
		rails = append(rails, rail.TCP(address))
		return nil
	})
	isMember := flag.Bool("member", false, "run a member's node until it is interrupted")
	size, rounds := flag.Int("size", 32<<20, "the bytes in each vector"), flag.Int("rounds", 10, "the rounds that an owner leads")
	flag.Parse()
	log.SetFlags(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	var err error
	switch {
	case *size < 4 || (len(rails) > 0) != (*isMember != (flag.NArg() > 0)):
		err = errors.New("-size must be at least 4, and -rail goes with either -member or the members' addresses")
	case os.Getenv(demoVariable) != "":
		err = serveDemo()
	case len(rails) == 0:
		err = runDemo(ctx, *size/4)
	default:
		err = run(ctx, rails, flag.Args(), *size/4, *rounds)
	}
	if stop(); err != nil {
		log.Fatal("allreduce: ", err)
	}
}

// start starts a node that can run members. With EndOnRefusal, it notices at once that a member's process has died.
func start(rails []rail.Binding, secret string) (*actors.Node, error) {
	silent := func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }
	return actors.Start(actors.NewSystem(actor.WithLoggerFactory(silent)), actors.Config{Rails: rails, Secret: []byte(secret),
		JSONTypes: messageTypes, Kinds: map[string]*actor.Props{"member": memberKind()}, EndOnRefusal: true})
}

func shutdown(node *actors.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return node.Shutdown(ctx)
}

// run runs a member's node if there are no addresses, and otherwise the owner of the members there.
func run(ctx context.Context, rails []rail.Binding, addresses []string, count, rounds int) (err error) {
	node, err := start(rails, os.Getenv("RAILYARD_SECRET"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, shutdown(node)) }()
	if len(addresses) == 0 {
		<-ctx.Done()
		return nil
	}
	o, err := newOwner(ctx, node, addresses, count)
	for round := 1; round <= rounds && err == nil; round++ {
		_, err = o.round(ctx, round, func() {})
	}
	return err
}

func newOwner(ctx context.Context, node *actors.Node, addresses []string, count int) (*owner, error) {
	ctx, cancel := context.WithTimeout(ctx, roundLimit)
	defer cancel()
	g, err := group.Start(node, group.Config{Kind: "member", Addresses: addresses})
	if err != nil {
		return nil, err
	}
	return &owner{node: node, group: g, count: count}, g.Wait(ctx, len(addresses))
}

// round repeats a round until it succeeds, prints its result, and returns how many members it had. It calls begin before each attempt.
func (o *owner) round(ctx context.Context, round int, begin func()) (members int, err error) {
	for attempt := 1; ; attempt++ {
		limited, cancel := context.WithTimeout(ctx, roundLimit)
		roster, err := o.enlist(limited, round)
		begin()
		began := time.Now()
		var digests []digest
		if err == nil {
			digests, err = o.allReduce(limited, roster)
		}
		took := time.Since(began)
		cancel()
		switch {
		case err == nil:
			if err = o.check(round, roster, digests); err == nil {
				fmt.Printf("  round %d: %d members have the exact sum after %v\n", round, len(roster), took.Round(time.Millisecond))
			}
			return len(roster), err
		case ctx.Err() != nil || attempt == maxAttempts:
			return 0, err
		}
		fmt.Printf("  round %d is repeated: %.100v\n", round, err)
	}
}
