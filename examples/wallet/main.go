// Wallet is a service on grains that keeps its money in a database. Its README.md says how to run it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
)

// stopTime is below the usual grace period of 30 s.
const stopTime = 25 * time.Second

const defaultRail = "127.0.0.1:7400"

type settings struct {
	db, http, admin string
	rails           []rail.Binding
	seeds           []string
	quorum          int
	client          bool
}

func main() {
	var s settings
	flag.StringVar(&s.db, "db", "", "PostgreSQL URL or SQLite file (default $WALLET_DB; without -seeds also wallet.db)")
	flag.StringVar(&s.http, "http", "127.0.0.1:8080", "address of the HTTP front; empty for none")
	flag.Func("rail", "a local address or NIC, such as eth1:7400; repeat for each NIC (default "+defaultRail+")", func(text string) error {
		binding, err := rail.ParseBinding(text)
		s.rails = append(s.rails, binding)
		return err
	})
	flag.Func("rails", "addresses joined with commas; deprecated: repeat -rail", func(list string) error {
		for address := range strings.SplitSeq(list, ",") {
			s.rails = append(s.rails, rail.TCP(address))
		}
		return nil
	})
	flag.StringVar(&s.admin, "admin", "127.0.0.1:7480", "address of the dashboard and of /ready")
	flag.IntVar(&s.quorum, "quorum", 0, "more than half of the members; required with -seeds")
	flag.BoolVar(&s.client, "client", false, "run no grains, and use no database")
	flag.Func("seeds", "the addresses of a member, joined with commas; may be repeated (default this node)", func(seed string) error {
		s.seeds = append(s.seeds, seed)
		return nil
	})
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatalf("unexpected argument %q", flag.Arg(0))
	}
	if err := s.complete(); err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := run(ctx, s); err != nil {
		log.Fatal(err)
	}
}

// complete fills in the defaults. Only a member that is alone has any for the database and the quorum: with files of their own, or each a
// quorum by itself, members would disagree about the money.
func (s *settings) complete() error {
	s.db = cmp.Or(s.db, os.Getenv("WALLET_DB"))
	if s.rails == nil {
		s.rails = []rail.Binding{rail.TCP(defaultRail)}
	}
	switch {
	case s.seeds == nil:
		s.db, s.quorum = cmp.Or(s.db, "wallet.db"), cmp.Or(s.quorum, 1)
	case s.db == "" && !s.client:
		return errors.New("with -seeds, all members need the same database: set -db or WALLET_DB")
	case s.quorum == 0:
		return errors.New("with -seeds, set -quorum to more than half of the members")
	}
	return nil
}

// run serves until ctx ends.
func run(ctx context.Context, s settings) error {
	var options []cluster.ConfigOption
	if !s.client {
		db, err := openStore(ctx, s.db)
		if err != nil {
			return fmt.Errorf("opening the database: %w", err)
		}
		defer db.Close()
		options = append(options, cluster.WithKinds(accounts(db), settlers(db)))
	}
	w, err := join(s, options)
	if err != nil {
		return err
	}
	if !s.client {
		go grain.Keep(ctx, w.node, w.cluster, "only", settlerKind)
	}
	front := &http.Server{Handler: routes(w), ReadTimeout: 10 * time.Second}
	err = serve(ctx, front, s.http)

	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	return errors.Join(err, front.Shutdown(ctx), w.node.Shutdown(ctx)) // the front's open requests still need the node
}

// join starts the node and its cluster.
func join(s settings, options []cluster.ConfigOption) (w wallet, err error) {
	cfg := actors.Config{
		Rails:      s.rails,
		Secret:     []byte(os.Getenv("RAILYARD_SECRET")),
		Admin:      s.admin,
		AdminToken: os.Getenv("RAILYARD_TOKEN"),
		JSONTypes:  messageTypes,
		Errors:     replyErrors,
		Setup: func(node *actors.Node) (err error) {
			if s.seeds == nil {
				s.seeds = []string{node.Address()}
			}
			members := membership.Config{Seeds: discovery.Static(s.seeds...), Quorum: s.quorum}
			w.cluster, err = membership.Join(node, "wallet", members, options...)
			return err
		},
	}
	w.node, err = actors.Start(actors.NewSystem(), cfg)
	if errors.Is(err, actors.ErrConfig) && len(cfg.Secret) == 0 {
		err = fmt.Errorf("%w; $RAILYARD_SECRET is not set", err)
	}
	return w, err
}

// serve starts the front, if it has an address, and returns when it fails or ctx ends.
func serve(ctx context.Context, front *http.Server, address string) error {
	failed := make(chan error, 1)
	if address != "" {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			return err
		}
		log.Printf("serving at http://%s", listener.Addr())
		go func() { failed <- front.Serve(listener) }()
	}
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return nil
	}
}
