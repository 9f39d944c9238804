// Service is one of three nodes that call each other, directly and through the third.
//
// Its argument is its address. It answers three lines of input: the first with that address; the second, which has the other two
// addresses, once it calls them; the third with the outcomes, once its calls have ended. It shuts down at SIGTERM.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

var answered, unknown, rejected, failed atomic.Int64

func main() {
	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	serve(system, "work", func(c actor.Context, request []byte) {
		caller := c.Sender()
		time.AfterFunc(20*time.Millisecond, func() { system.Root.Send(caller, request) })
	})
	serve(system, "gateway", func(c actor.Context, next []byte) { c.Forward(actor.NewPID(string(next), "work")) })
	node, err := actors.Start(system, actors.Config{Rails: []rail.Binding{rail.TCP(os.Args[1])}})
	check(err)
	input := bufio.NewScanner(os.Stdin)
	input.Scan()
	fmt.Println(node.Address())
	input.Scan()
	others := strings.Fields(input.Text())

	calling, stop := context.WithCancel(terminated)
	var callers, first sync.WaitGroup
	for i := range 16 {
		to, request := actor.NewPID(others[i%2], []string{"work", "gateway"}[i/2%2]), []byte(others[1-i%2])
		first.Add(1)
		callers.Go(func() {
			call(node, to, request)
			for first.Done(); calling.Err() == nil; time.Sleep(time.Duration(i) * time.Millisecond / 4) {
				call(node, to, request)
			}
		})
	}
	first.Wait()
	fmt.Println("calling")
	go func() {
		input.Scan()
		stop()
	}()
	callers.Wait()
	fmt.Println(answered.Load(), unknown.Load(), rejected.Load(), failed.Load())

	<-terminated.Done()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	check(node.Shutdown(ctx))
}

func serve(system *actor.ActorSystem, name string, handle func(actor.Context, []byte)) {
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if request, ok := c.Message().([]byte); ok {
			handle(c, request)
		}
	}), name)
	check(err)
}

// call makes one call, and does not repeat it.
func call(node *actors.Node, to *actor.PID, request []byte) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	switch _, err := node.Ask(ctx, to, request); {
	case err == nil:
		answered.Add(1)
	case errors.Is(err, rma.ErrOutcomeUnknown):
		unknown.Add(1)
		log.Print(err)
	case errors.Is(err, actor.ErrDeadLetter):
		rejected.Add(1)
	default:
		failed.Add(1)
		log.Print(err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
