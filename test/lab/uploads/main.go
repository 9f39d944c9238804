// Uploads restarts a server cleanly, on real processes, amid puts that are announced by a notification, a message or a call, into a pool,
// memory from Alloc, or registered memory. With --against, earlier commits take part too, each as a server and as a writer.
//
//	go run ./test/lab/uploads --against v0.13.0
//
// It counts the server's crashes, and these uploads:
//
//	done    the writer saw no error
//	failed  the put or its announcement failed, and the writer began again
//	unused  done, but the server never read it
//	wrong   the server read other bytes than the writer's
//
// It fails if this tree's server crashes or loses a notified upload, or if any server loses one that was committed by a call. An upload
// that a one-way message announces can be lost, because a process can restart between the put and the message.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"railyard/test/internal/earlier"
	"railyard/test/internal/nodeproc"
)

// build is this program with the library of one commit.
type build struct{ name, program string }

// tree is the running program.
var tree = build{name: "tree"}

func main() {
	nodeproc.Serve(startNode)
	restarts := flag.Int("restarts", 100, "how often each server restarts")
	against := flag.String("against", "", "earlier commits, separated by commas")
	flag.Parse()
	if flag.NArg() > 0 || *restarts < 1 {
		flag.Usage()
		os.Exit(2)
	}
	commits := strings.FieldsFunc(*against, func(r rune) bool { return r == ',' })
	if err := run(context.Background(), os.Stdout, *restarts, commits); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func startNode(s *nodeproc.Server, r role) (string, error) {
	if r.Server == "" {
		return startServer(s, r)
	}
	return startWriter(s, r)
}

func run(ctx context.Context, out io.Writer, restarts int, commits []string) error {
	builds := []build{tree}
	for _, commit := range commits {
		scratch, err := os.MkdirTemp("", "uploads")
		if err != nil {
			return err
		}
		defer os.RemoveAll(scratch)
		program, err := earlier.Build(commit, "test/lab/uploads", scratch)
		if err != nil {
			return err
		}
		builds = append(builds, build{commit, program})
	}
	trials, errs := make([]*trial, len(builds)), make([]error, len(builds))
	var running sync.WaitGroup
	for i, server := range builds {
		trials[i] = &trial{server: server, writers: builds}
		running.Go(func() { errs[i] = trials[i].run(ctx, restarts) })
	}
	running.Wait()
	for i, t := range trials {
		errs[i] = errors.Join(errs[i], t.report(out))
	}
	return errors.Join(errs...)
}
