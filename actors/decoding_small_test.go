package actors_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/descriptorpb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

type sparseTable struct {
	Number int32
	Rows   []widerRow
}

// widerRow takes 1 KiB, and 3 bytes as JSON.
type widerRow struct {
	Cells [64]string `json:",omitzero"`
}

// sparseFlood is a flood of small messages that take over a hundred times their encoding.
type sparseFlood struct {
	message       func(number int32) any
	actors, count int
	maxMemory     uint64 // 0 for the default
}

func sparseTables(rows int) func(int32) any {
	table := make([]widerRow, rows)
	return func(number int32) any { return &sparseTable{number, table} }
}

func sparseProtobuf(files int) func(int32) any {
	empty := make([]*descriptorpb.DescriptorProto, files)
	for i := range empty {
		empty[i] = new(descriptorpb.DescriptorProto)
	}
	return func(number int32) any {
		return &descriptorpb.FileDescriptorProto{PublicDependency: []int32{number}, MessageType: empty}
	}
}

func TestSmallMessagesThatGrowStayWithinMaxMemoryAndInOrder(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, f := range map[string]sparseFlood{
		"30 kB with default settings": {sparseTables(10_000), 1, 70, 0},
		"6 kB":                        {sparseTables(2000), 1, 80, growthLimit},
		"200 bytes":                   {sparseTables(60), 1, 2500, growthLimit},
		"many actors":                 {sparseTables(200), 50, 700, growthLimit},
		"protobuf":                    {sparseProtobuf(1000), 1, 600, growthLimit},
	} {
		t.Run(name, func(t *testing.T) { bubble.Test(t, f.run) })
	}
}

func (f sparseFlood) run(t *testing.T) {
	c := actorstest.New(t, 2, actorstest.Links(10*time.Millisecond, 1<<30), actorstest.Configure(func(_ int, cfg *actors.Config) {
		cfg.JSONTypes, cfg.MaxMemory = map[string]any{"table": &sparseTable{}}, f.maxMemory
		if f.maxMemory != 0 {
			cfg.MaxMessage = 1 << 20
		}
	}))
	server, client := c.Node(0), c.Node(1)
	files := serving(server, func(actor.Context, []byte) {})
	for range 60 { // the window grows
		require.NoError(t, sendWithin(time.Minute, client, files, 1<<20))
	}
	time.Sleep(100 * time.Millisecond)

	var inOrder atomic.Int64
	var to []*actor.PID
	paused, resume := context.WithCancel(t.Context())
	defer resume()
	for i := range f.actors {
		to = append(to, copyOf(server.System.Root.Spawn(numberChecker(paused, int32(i), int32(f.actors), &inOrder))))
	}
	sent := 0
	for sent < f.count && client.Send(within(t, time.Second), to[sent%len(to)], f.message(int32(sent))) == nil {
		sent++
	}
	time.Sleep(time.Second)
	memory := server.Memory()
	t.Logf("%d messages take %d of %d MiB", sent, memory.Messages>>20, memory.Limit>>20)
	if f.actors == 1 {
		require.Less(t, memory.Messages, memory.Limit/4*3)
		require.NoError(t, errorOf(client.Ask(within(t, time.Second), serving(server, respond), marked)))
	} else { // they may take all of it, and each may be decoding a message by then
		require.Less(t, memory.Messages, memory.Limit/4*5)
	}

	peer, err := client.Connect(t.Context(), server.Address())
	require.NoError(t, err)
	require.ErrorIs(t, peer.Flush(within(t, time.Second)), context.DeadlineExceeded, "what is encoded is not confirmed")
	resume()
	require.NoError(t, peer.Flush(within(t, time.Minute)))
	time.Sleep(time.Second)
	require.EqualValues(t, sent, inOrder.Load())
}

// numberChecker waits for the end of paused, and counts the messages that have the numbers next, next+step and so on.
func numberChecker(paused context.Context, next, step int32, inOrder *atomic.Int64) *actor.Props {
	return actor.PropsFromFunc(func(c actor.Context) {
		number := int32(-1)
		switch m := c.Message().(type) {
		case *sparseTable:
			number = m.Number
		case *descriptorpb.FileDescriptorProto:
			number = m.GetPublicDependency()[0]
		}
		if number == next {
			<-paused.Done()
			next += step
			inOrder.Add(1)
		}
	})
}
