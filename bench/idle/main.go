// Command idle measures what a server spends on each peer that has made one call, on Railyard with two rails and on gRPC.
//
//	go run -C bench ./idle [--peers 1000] [--wait 12s] [--rounds 3]
//
// The server is a fresh process, and its peers share another, which needs 5 MB for each node. A figure is the server's growth divided by
// the peers, after a collection that returns free memory to the kernel.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"railyard/internal/support/child"
)

var (
	peers  = flag.Int("peers", 1000, "idle peers")
	wait   = flag.Duration("wait", 12*time.Second, "for how long they have been idle")
	rounds = flag.Int("rounds", 3, "measurements of each contender")

	name   = flag.String("contender", "", "internal: what this process runs")
	server = flag.String("server", "", "internal: the address that this process's peers call")
)

// contender is one of the frameworks.
type contender struct {
	serve func() (address string, err error)
	// join connects a new peer, and makes one call.
	join func(address string) error
}

var contenders = map[string]contender{"rails": {serveRails, joinRails}, "grpc": {serveGRPC, joinGRPC}}

func main() {
	flag.Parse()
	var err error
	switch {
	case min(*peers, *rounds) < 1:
		log.Fatal("idle: --peers and --rounds must be at least 1")
	case *name == "":
		err = compare()
	case *server == "":
		err = serve()
	default:
		err = join()
	}
	if err != nil {
		log.Fatal("idle: ", err)
	}
}

func compare() error {
	for range *rounds {
		for _, name := range []string{"rails", "grpc"} {
			p, line, err := startChild("--contender", name)
			if err != nil {
				return err
			}
			p.Kill()
			fmt.Printf("%-5s %s", name, line)
		}
	}
	return nil
}

// startChild runs this program with further flags, and returns its first line.
func startChild(flags ...string) (*child.Process, string, error) {
	p, err := child.Start(append(flags, fmt.Sprint("--peers=", *peers), fmt.Sprint("--wait=", *wait)), os.Stderr)
	if err != nil {
		return nil, "", err
	}
	line, err := bufio.NewReader(p.Out).ReadString('\n')
	if err != nil {
		p.Kill()
		return nil, "", fmt.Errorf("%v has no result: %w", flags, err)
	}
	return p, line, nil
}

func serve() error {
	address, err := contenders[*name].serve()
	if err != nil {
		return err
	}
	before, err := used()
	if err != nil {
		return err
	}
	p, _, err := startChild("--contender", *name, "--server", address)
	if err != nil {
		return err
	}
	time.Sleep(*wait)
	after, err := used()
	if err != nil {
		return err
	}
	p.Kill()
	each := func(before, after uint64) float64 { return (float64(after) - float64(before)) / 1024 / float64(*peers) }
	fmt.Printf("KiB for each peer: live heap %.0f, heap spans %.0f, stacks %.0f, resident %.0f\n", each(before.HeapAlloc, after.HeapAlloc),
		each(before.HeapInuse, after.HeapInuse), each(before.StackInuse, after.StackInuse), each(before.resident, after.resident))
	return nil
}

func join() error {
	for range *peers {
		if err := contenders[*name].join(*server); err != nil {
			return err
		}
	}
	fmt.Println("connected")
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

type memory struct {
	runtime.MemStats
	resident uint64
}

func used() (*memory, error) {
	m := new(memory)
	runtime.GC()
	debug.FreeOSMemory()
	runtime.ReadMemStats(&m.MemStats)
	pages, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(pages), new(uint64), &m.resident)
	}
	m.resident *= uint64(os.Getpagesize())
	return m, err
}
