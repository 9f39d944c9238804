// Wallet is a service on durable grains that keeps its money in a database. Its README.md says how to run it.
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
	"syscall"
	"time"

	"railyard/actors"
	"railyard/actors/durable"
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

func main() { runUntilSignal(parseFlags()) }

func parseFlags() (s settings) {
	flag.StringVar(&s.db, "db", "", "PostgreSQL URL or SQLite file (default $WALLET_DB; without -seeds also wallet.db)")
	flag.StringVar(&s.http, "http", "127.0.0.1:8080", "address of the HTTP front; empty for none")
	flag.Func("rail", "a local address or NIC, such as eth1:7400; repeat for each NIC (default "+defaultRail+")", func(text string) error {
		binding, err := rail.ParseBinding(text)
		s.rails = append(s.rails, binding)
		return err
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
	return s
}

func runUntilSignal(s settings) {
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
	members, join := newOldMembers(), membership.Join
	if !s.client {
		db, err := openDatabase(s.db)
		if err != nil {
			return fmt.Errorf("opening the database: %w", err)
		}
		defer db.Close()
		opening, cancel := context.WithTimeout(ctx, callTime)
		defer cancel()
		store, err := durable.SQL(opening, db)
		if err != nil {
			return err
		}
		join = durable.Host{Store: store, Kinds: kinds(&oldTables{db: db, members: members})}.Join
	}
	secret := os.Getenv("RAILYARD_SECRET")
	node, err := actors.Start(actors.NewSystem(), actors.Config{
		Rails:      s.rails,
		Secret:     []byte(secret),
		Admin:      s.admin,
		AdminToken: os.Getenv("RAILYARD_TOKEN"),
		JSONTypes:  oldTypes,
		Errors:     oldErrors,
		Setup: func(node *actors.Node) error {
			if s.seeds == nil {
				s.seeds = []string{node.Address()}
			}
			node.ActorSystem().EventStream.Subscribe(members.observe)
			_, err := join(node, "wallet", membership.Config{Seeds: discovery.Static(s.seeds...), Quorum: s.quorum})
			return err
		},
	})
	if errors.Is(err, actors.ErrConfig) && secret == "" {
		return fmt.Errorf("%w; $RAILYARD_SECRET is not set", err)
	} else if err != nil {
		return err
	}
	if !s.client {
		go migrate(ctx, node)
	}
	server := &http.Server{Handler: routes(front{node, members}), ReadTimeout: 10 * time.Second}
	err = serve(ctx, server, s.http)

	stopping, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	return errors.Join(err, server.Shutdown(stopping), node.Shutdown(stopping)) // the front's open requests still need the node
}

// serve starts the front, if it has an address, and returns when it fails or ctx ends.
func serve(ctx context.Context, server *http.Server, address string) error {
	failed := make(chan error, 1)
	if address != "" {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			return err
		}
		if listener.Addr().(*net.TCPAddr).IP.IsLoopback() {
			server.Handler = checkHost(server.Handler)
		}
		log.Printf("serving at http://%s", listener.Addr())
		go func() { failed <- server.Serve(listener) }()
	}
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return nil
	}
}
