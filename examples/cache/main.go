// Cache is a sharded in-memory cache on protoactor's cluster.
// Grains manage the keys, and values of 4 KiB to 16 MiB move by put and get.
//
//	go run ./examples/cache
//
// It starts four member processes with two rails each, and runs a load that checks every value. It cuts a rail, which must fail nothing,
// and kills a member, which may lose only its own keys. It exits with 1 if a check fails. The members' warnings go to standard error.
//
// The application is cache.go, and member.go starts a node. The other files are the demo.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"time"

	"railyard/rail/faultproxy"
)

const memberCount = 4

// A member prints readyPrefix and its address once it knows all others. The demo sends it cutCommand.
const (
	readyPrefix = "ready "
	cutCommand  = "cut"
)

// settings is the argument of a member process, as JSON.
type settings struct {
	Index int
	Ports []int
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	var s settings
	var err error
	switch {
	case len(os.Args) == 1:
		err = runDemo(ctx)
	case len(os.Args) == 2 && json.Unmarshal([]byte(os.Args[1]), &s) == nil && s.Index > 0 && s.Index < len(s.Ports):
		err = serve(ctx, s)
	default:
		err = errors.New("takes no arguments")
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cache:", err)
		os.Exit(1)
	}
}

// serve runs a member until its input ends.
func serve(ctx context.Context, s settings) error {
	m, err := join(s.Index, s.Ports)
	if err != nil {
		return err
	}
	if err := m.awaitMembers(ctx, memberCount); err != nil {
		return err
	}
	fmt.Println(readyPrefix + m.node.Address())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if lines.Text() == cutCommand {
			m.cable.Cut(faultproxy.BlackHole)
		}
	}
	return m.leave()
}

func (m *member) awaitMembers(ctx context.Context, n int) error {
	return await(ctx, fmt.Sprint(n, " members"), func() bool { return m.node.Snapshot().Cluster.Members == n })
}

func await(ctx context.Context, what string, condition func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for !condition() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, context.Cause(ctx))
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}
