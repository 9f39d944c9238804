package actors

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// BenchmarkCalls is 64 callers on 10,000 actors: both nodes' work together. Its CPU time depends less on other load than its duration.
func BenchmarkCalls(b *testing.B) {
	const callers, population = 64, 10_000
	from, to := node(b), node(b)
	echo := actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Respond(m)
		}
	}, actor.WithMailbox(Mailbox()))
	pids := make([]*actor.PID, population)
	for i := range pids {
		pid, err := to.sys.Root.SpawnNamed(echo, fmt.Sprint("echo", i))
		require.NoError(b, err)
		pids[i] = to.at(pid.Id)
	}
	request := wrapperspb.String(strings.Repeat("x", 200))
	run := func(calls int) {
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				for range calls / callers {
					if _, err := from.Ask(ctx, pids[rand.IntN(population)], request); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
	}
	used := func() time.Duration {
		var usage unix.Rusage
		require.NoError(b, unix.Getrusage(unix.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	run(min(b.N, 25*population)) // until the names are interned
	b.ReportAllocs()
	b.ResetTimer()
	before := used()
	run(b.N)
	b.ReportMetric(float64(used()-before)/float64(b.N), "cpu-ns/op")
}

// BenchmarkLocalCall is one caller and an actor of the same node. The larger messages show what it costs to copy them.
func BenchmarkLocalCall(b *testing.B) {
	type item struct {
		ID   int
		Name string
	}
	type order struct {
		Items []item
		Data  []byte
	}
	n := node(b, func(c *Config) { c.JSONTypes = map[string]any{"order": &order{}} })
	pid := n.sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*order); ok {
			ctx.Respond(true)
		}
	}))
	for _, load := range []struct {
		name    string
		message *order
	}{
		{"small", &order{Items: []item{{1, "bolt"}}}},
		{"3.3MB-of-bytes", &order{Data: make([]byte, 3_300_000)}},
		{"7000-structs", &order{Items: slices.Repeat([]item{{1, "bolt"}}, 7000)}},
	} {
		b.Run(load.name, func(b *testing.B) {
			for b.Loop() {
				if _, err := n.Ask(b.Context(), pid, load.message); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
