// Sort sorts lines of text with four worker processes, kills one of them before the shuffle, and checks the result: go run ./examples/sort
package main

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"os/exec"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

func main() {
	cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Secret: []byte("the same on every node"),
		JSONTypes: messageTypes, Kinds: kinds, EndOnRefusal: true}
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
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
	sorted := must(sortLines(must(actors.Start(system, cfg)), addresses, 400_000, func() {
		fmt.Println("killing rank 1:", kill(workers[1]))
		workers[1], _ = startWorker(addresses[1])
	}))
	for _, worker := range workers {
		_ = kill(worker) // it reports the signal
	}
	fmt.Println("passed:", must(verify(sorted, 400_000)))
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
