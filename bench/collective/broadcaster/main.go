// Command broadcaster is a node of the benchmark of collectives. It uses only the public API, so it also builds with an earlier release.
//
//	broadcaster SIZE RAILS [MEMBER...]
//
// RAILS is a list of addresses with commas. With members it owns a group of them. It prints its address, and then answers each line of
// input, which is a number. An owner first makes that many broadcasts. The answer is their mean seconds, and the CPU seconds so far.
package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rail"
	"railyard/rma"
)

const page = 4 << 10

// member checks the first byte of each page.
func member(c actor.Context) {
	if v, ok := c.Message().(*group.Version); ok {
		for at := 0; at < len(v.Data[0]); at += page {
			if v.Data[0][at] != byte(v.Number)+byte(at/page) {
				log.Fatalf("version %d is wrong at offset %d", v.Number, at)
			}
		}
	}
}

func main() {
	size, members := must(strconv.Atoi(os.Args[1])), os.Args[3:]
	kind := group.NewStore(actors.PoolConfig{Limit: 3 * (size + page)}).Kind(actor.PropsFromFunc(member))
	cfg := actors.Config{Secret: []byte("the same on every node"), Kinds: map[string]*actor.Props{"member": kind}}
	for address := range strings.SplitSeq(os.Args[2], ",") {
		cfg.Rails = append(cfg.Rails, rail.TCP(address))
	}
	silent := func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }
	node := must(actors.Start(actors.NewSystem(actor.WithLoggerFactory(silent)), cfg))
	broadcast := func() time.Duration { return 0 }
	if len(members) > 0 {
		broadcast = own(node, members, size)
	}
	fmt.Println(node.Address())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var took time.Duration
		count := must(strconv.Atoi(lines.Text()))
		for range count {
			took += broadcast()
		}
		var usage syscall.Rusage
		must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		fmt.Println(took.Seconds()/float64(max(count, 1)), time.Duration(usage.Utime.Nano()+usage.Stime.Nano()).Seconds())
	}
}

// own starts the group, and returns a function that times one broadcast.
func own(node *actors.Node, members []string, size int) func() time.Duration {
	g := must(group.Start(node, group.Config{Kind: "member", Addresses: members}))
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	must(0, g.Wait(ctx, len(members)))
	data, version := bytes.Repeat([]byte{1}, size), byte(0)
	ref := node.Ref(must(node.Register(data, rma.RemoteRead)))
	return func() time.Duration {
		version++
		for at := 0; at < size; at += page {
			data[at] = version + byte(at/page)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
		defer cancel()
		began := time.Now()
		must(0, g.Broadcast(ctx, nil, ref))
		return time.Since(began)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
