// Kvcache serves a language model in two stages. A prefill worker computes the attention cache of a prompt, and puts it straight into the
// blocks that a decode worker has leased for it. The decode worker then generates the answer. Clients cancel a fifth of their requests, and
// workers may be stopped, killed and restarted at any time. The model is a stand-in, whose answer is a checksum of the cache.
//
// Run each line in a terminal of its own. Repeat -rail for each NIC.
//
//	go run ./examples/kvcache -rail 127.0.0.1:7401 prefill
//	go run ./examples/kvcache -rail 127.0.0.1:7402 prefill
//	go run ./examples/kvcache -rail 127.0.0.1:7400 decode 127.0.0.1:7401 127.0.0.1:7402
//	go run ./examples/kvcache client 127.0.0.1:7400
//
// Start reading at decode.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"railyard/actors"
	"railyard/rail"
)

var errUsage = errors.New("usage: kvcache [-rail RAIL]... prefill | decode PREFILL_ADDRESS... | client DECODE_ADDRESS")

func main() {
	cfg := actors.Config{Secret: []byte(os.Getenv("KVCACHE_SECRET"))}
	flag.Func("rail", "a local `address` or NIC, such as 10.0.0.1:7400 or eth1:7400,role=standby", func(text string) error {
		binding, err := rail.ParseBinding(text)
		cfg.Rails = append(cfg.Rails, binding)
		return err
	})
	flag.Func("advertise", "the `address` at which peers reach the last -rail, behind NAT or a proxy", func(address string) error {
		if cfg.Rails == nil {
			return errors.New("it must follow a -rail")
		}
		cfg.Rails[len(cfg.Rails)-1].Advertise = address
		return nil
	})
	flag.Func("secret-file", "a `file` with the secret that all nodes share (default: $KVCACHE_SECRET)", func(path string) (err error) {
		cfg.Secret, err = actors.SecretFile(path)
		return err
	})
	flag.Parse()
	if cfg.Rails == nil {
		cfg.Rails = []rail.Binding{rail.TCP("127.0.0.1:0")}
	}
	if err := run(cfg, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

// role is what a process does.
type role interface {
	// setUp is the node's Config.Setup.
	setUp(node *actors.Node) error
	// report describes the work so far.
	report() string
}

// configure completes the settings of a role's node.
func configure(cfg *actors.Config, r role) {
	_, isClient := r.(*client)
	cfg.Setup = r.setUp
	cfg.JSONTypes = messageTypes
	cfg.Errors = map[string]error{"busy": errBusy}
	cfg.EndOnRefusal = !isClient // a worker gives up on a crashed peer within a second, but a client waits for its server
}

func run(cfg actors.Config, args []string) error {
	var r role
	switch {
	case len(args) == 1 && args[0] == "prefill":
		r = new(prefiller)
	case len(args) > 1 && args[0] == "decode":
		r = &decoder{prefillers: args[1:]}
	case len(args) == 2 && args[0] == "client":
		r = &client{decoder: args[1]}
	default:
		return errUsage
	}
	configure(&cfg, r)
	running, release := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer release()
	node, err := actors.Start(actors.NewSystem(), cfg)
	if errors.Is(err, actors.ErrConfig) && len(cfg.Secret) == 0 {
		return fmt.Errorf("%w; neither -secret-file nor $KVCACHE_SECRET is set", err)
	}
	if err != nil {
		return err
	}
	var load sync.WaitGroup
	if c, ok := r.(*client); ok {
		load.Go(func() { c.run(running) })
	}
	for sleep(running, time.Second) == nil {
		fmt.Println(r.report())
	}
	load.Wait()

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := node.Shutdown(ctx); err != nil { // it first finishes the requests that have been accepted
		log.Print("shutdown: ", err)
	}
	fmt.Println(r.report())
	return nil
}

// sleep waits for d, and returns the cause if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
