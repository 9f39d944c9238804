// Sort sorts lines of text with four worker processes, and checks the result: go run ./examples/sort
// It does so three times. Before the shuffle, a late worker joins, then one is killed, and then one is removed.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/discovery"
	"railyard/group"
	"railyard/rail"
)

const lines = 400_000

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Secret: []byte("the same on every node"),
		JSONTypes: messageTypes, Kinds: kinds, EndOnRefusal: true}
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.Default() }))
	if len(os.Args) == 3 && os.Args[1] == "worker" { // its input ends when the first process does
		cfg.Rails[0] = rail.TCP(os.Args[2])
		fmt.Println(must(actors.Start(system, cfg)).Address())
		must(io.Copy(io.Discard, os.Stdin))
		return
	}
	workers, addresses := make([]*exec.Cmd, 4), make([]string, 4)
	for rank := range workers {
		workers[rank], addresses[rank] = startWorker("127.0.0.1:0")
	}
	_ = kill(workers[3]) // its address is known now, and it starts late
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	node := must(actors.Start(system, cfg))
	g := must(group.Start(node, group.Config{Kind: "sorter", Finder: discovery.Static(addresses...)}))
	must(0, g.Wait(ctx, 3))
	sortDespite := func(what string, event func()) {
		sorted := must(sortLines(ctx, node, g, lines, sync.OnceFunc(event)))
		fmt.Printf("with %s: %s\n", what, must(verify(sorted, lines)))
	}
	sortDespite("a late worker", func() {
		workers[3], _ = startWorker(addresses[3])
		must(0, g.Wait(ctx, 4))
	})
	sortDespite("a killed worker", func() {
		_ = kill(workers[1]) // it reports the signal
		workers[1], _ = startWorker(addresses[1])
	})
	sortDespite("a removed worker", func() { g.Remove(addresses[2]) })
	must(0, g.Stop(ctx))
	must(0, node.Shutdown(ctx))
	for _, worker := range workers {
		_ = kill(worker)
	}
	fmt.Println("passed")
}

func startWorker(address string) (*exec.Cmd, string) {
	worker := exec.Command(must(os.Executable()), "worker", address)
	worker.Stderr = os.Stderr
	must(worker.StdinPipe())
	out := must(worker.StdoutPipe())
	must(0, worker.Start())
	must(fmt.Fscanln(out, &address))
	return worker, address
}

func kill(worker *exec.Cmd) error { return cmp.Or(worker.Process.Kill(), worker.Wait()) }

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
