// Tutorial is the program of docs/start/tutorial.md: a client puts data into a server's memory over two rails, while you cut one of them.
//
//	go run ./examples/tutorial server
//	go run ./examples/tutorial client   # in a second terminal
package main

import (
	"context"
	"log"
	"os"
	"time"

	"railyard/actors"
	"railyard/rail"
)

const serverAddress = "127.0.0.1:7400"

func main() {
	switch os.Args[len(os.Args)-1] {
	case "server":
		server()
	case "client":
		client()
	default:
		log.Fatal("run 'tutorial server' in one terminal, and 'tutorial client' in another")
	}
}

func start(setup func(*actors.Node) error, rails ...rail.Binding) *actors.Node {
	node, err := actors.Start(actors.NewSystem(), actors.Config{Rails: rails, Secret: []byte("change me"), Setup: setup})
	check(err)
	return node
}

// stop says goodbye to the node's peers. An error means only that one of them did not confirm everything, for example after a crash.
func stop(node *actors.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := node.Shutdown(ctx); err != nil {
		log.Print(err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
