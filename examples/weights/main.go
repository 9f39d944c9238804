// Weights is a trainer that broadcasts 47 MiB of weights to a group of workers at each step, and gathers their results.
//
//	go run ./examples/weights
//
// It starts four worker processes with two rails each, and checks every result. While it trains, it cuts a rail, makes a worker panic,
// kills a worker's process and starts that again. It exits with 1 if a check fails.
//
// The application is trainer.go. The other files are the demo.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/faultproxy"
)

// workerVariable is set in a worker's process, to its address.
const workerVariable = "WEIGHTS_WORKER"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	var err error
	switch address := os.Getenv(workerVariable); {
	case len(os.Args) > 1:
		err = errors.New("takes no arguments")
	case address != "":
		err = serve(address)
	default:
		err = runDemo(ctx)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "weights:", err)
		os.Exit(1)
	}
}

// serve prints the address of a node for workers, and runs that until the input ends. A line of input cuts the second rail.
func serve(address string) error {
	h, err := startHost(address)
	if err != nil {
		return err
	}
	fmt.Println(h.Address())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		h.cable.Cut(faultproxy.BlackHole)
	}
	return h.stop()
}

// host is a node with a proxy in front of its second rail, so that the demo has something to cut.
type host struct {
	*actors.Node
	cable *faultproxy.Proxy
}

func startHost(address string) (*host, error) {
	free, err := net.Listen("tcp", anyPort)
	if err != nil {
		return nil, err
	}
	second := free.Addr().String()
	cable, err := faultproxy.Listen(faultproxy.Config{Address: anyPort, Target: second})
	if err = errors.Join(err, free.Close()); err != nil {
		return nil, err
	}
	node, err := actors.Start(actors.NewSystem(actor.WithLoggerFactory(silent)), actors.Config{
		Rails:        []rail.Binding{rail.TCP(address), rail.TCP(second, rail.Advertised(cable.Addr()))},
		Secret:       []byte("known to the trainer and its workers"),
		JSONTypes:    messageTypes,
		Kinds:        map[string]*actor.Props{"worker": workerKind()},
		EndOnRefusal: true,
	})
	return &host{node, cable}, err
}

func (h *host) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return errors.Join(h.Shutdown(ctx), h.cable.Close())
}
