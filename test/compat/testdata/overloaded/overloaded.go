// Overloaded has an actor "hot" that refuses each call, and exits if one runs. It answers each line of input with its address.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

func main() {
	system := actors.NewSystem()
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			log.Fatal("a request has run")
		}
	}, actors.ShedAfter(time.Nanosecond)), "hot")
	if err != nil {
		log.Fatal(err)
	}
	node, err := actors.Start(system, actors.Config{Secret: []byte("old and new"), Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
	if err != nil {
		log.Fatal(err)
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		fmt.Println(node.Address())
	}
}
