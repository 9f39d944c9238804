package main

import (
	"bufio"
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	_ "modernc.org/sqlite"

	"railyard/actors"
	"railyard/actors/durable"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
)

const clusterName, members, quorum = "bank", 3, 2

// startNode starts a node on loopback. It logs only errors, since the warnings about the crash would bury the demo's own lines.
func startNode(setup func(*actors.Node) error) (*actors.Node, error) {
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return logger }))
	return actors.Start(system, actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Setup: setup})
}

// serve runs a member until its standard input is closed, so that none outlives the demo. It prints its address, and a second line once
// the cluster can lose a member. The first member has no seed but itself.
func serve(file, seed string) error {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	db, err := sql.Open("sqlite", file+"?_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)")
	if err != nil {
		return err
	}
	store, err := durable.SQL(context.Background(), db)
	if err != nil {
		return err
	}
	node, err := startNode(func(node *actors.Node) error {
		cfg := membership.Config{Seeds: discovery.Static(cmp.Or(seed, node.Address())), Quorum: quorum}
		_, err := durable.Host{Store: store, Kinds: durable.Kinds{accounts, ledgers}}.Join(node, clusterName, cfg)
		return err
	})
	if err != nil {
		return err
	}
	fmt.Println(node.Address())
	for node.Snapshot().Cluster.Spare == 0 {
		time.Sleep(50 * time.Millisecond)
	}
	fmt.Println("ready")
	<-node.Done()
	return nil
}

// member is a copy of this program that runs serve.
type member struct {
	*exec.Cmd
	lines *bufio.Scanner
}

// startMember starts a member, which is killed when ctx ends.
func startMember(ctx context.Context, file, seed string) (member, error) {
	self, err := os.Executable()
	if err != nil {
		return member{}, err
	}
	cmd := exec.CommandContext(ctx, self, "-member", file, "-seed", seed)
	cmd.Stderr = os.Stderr
	if _, err := cmd.StdinPipe(); err != nil {
		return member{}, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return member{}, err
	}
	return member{cmd, bufio.NewScanner(out)}, cmd.Start()
}

func (m member) readLine() (string, error) {
	if !m.lines.Scan() {
		return "", fmt.Errorf("process %d has ended before it was ready", m.Process.Pid)
	}
	return m.lines.Text(), nil
}

// kill sends SIGKILL, and waits until the process is gone.
func (m member) kill() {
	_ = m.Process.Kill()
	_ = m.Wait()
}
