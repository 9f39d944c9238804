// Peer is a node under a load that verifies itself. It builds against this tree and the last release.
// Its arguments are its rails, each ADDRESS or ADDRESS=ADVERTISED; it answers each line of its input with one line.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/wire"
)

func main() {
	cfg := actors.Config{Secret: []byte("old and new"), SendWait: time.Minute, CancelWait: time.Minute}
	flag.BoolVar(&cfg.Checksums, "checksums", false, "enable checksums")
	kinds := flag.Bool("kinds", false, "list the frame kinds and exit")
	first := flag.String("first", "{}", "JSON with more fields of the first rail")
	flag.Parse()
	if *kinds {
		for k := range 256 {
			if wire.Kind(k).Known() {
				fmt.Println(k, wire.Kind(k))
			}
		}
		return
	}
	for _, arg := range flag.Args() {
		binding := rail.TCP(arg)
		if address, advertised, ok := strings.Cut(arg, "="); ok {
			binding = rail.TCP(address, rail.Advertised(advertised))
		}
		cfg.Rails = append(cfg.Rails, binding)
	}
	check(json.Unmarshal([]byte(*first), &cfg.Rails[0]))
	system := actor.NewActorSystem()
	l := &load{root: system.Root, node: must(actors.Start(system, cfg)), counts: map[string]int{}}
	l.serve()
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		switch verb, address, _ := strings.Cut(in.Text(), " "); verb {
		case "address":
			fmt.Println(l.node.Address())
			continue
		case "load":
			l.start(address)
		case "drain":
			check(l.node.Drain(context.Background(), l.node.Snapshot().Listening[1]))
		case "undrain":
			check(l.node.Undrain(l.node.Snapshot().Listening[1]))
		case "stop":
			l.stopped.Store(true)
			l.drivers.Wait()
		}
		check(json.NewEncoder(os.Stdout).Encode(l.report()))
	}
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
