// Command groups without arguments runs a node for members, and answers each line of input with its address.
// With the addresses of such nodes it owns a group there, and exits with 1 if that fails.
package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rail"
	"railyard/rma"
)

const size = 8 << 20

// member answers with its rank and the byte that fills its version, unless it is told to panic.
type member struct{ rank, fill byte }

func (m *member) Receive(c actor.Context) {
	switch message := c.Message().(type) {
	case group.Joined:
		m.rank = byte(message.Rank)
	case *group.Version:
		if m.fill = message.Data[0][0]; bytes.Count(message.Data[0], []byte{m.fill}) != len(message.Data[0]) {
			log.Fatal("a copy is damaged")
		}
	case []byte:
		if string(message) == "panic" {
			panic("as asked")
		}
		c.Respond([]byte{m.rank, m.fill})
	}
}

func main() {
	kind := group.NewStore(actors.PoolConfig{Limit: 4 * size}).Kind(actor.PropsFromProducer(func() actor.Actor { return new(member) }))
	node := must(actors.Start(actors.NewSystem(), actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")},
		Secret: []byte("the secret of this test's nodes"), Kinds: map[string]*actor.Props{"member": kind}}))
	if len(os.Args) == 1 {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			fmt.Println(node.Address())
		}
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	g := must(group.Start(node, group.Config{Kind: "member", Addresses: os.Args[1:]}))
	must(0, g.Wait(ctx, len(os.Args[1:])))
	data := make([]byte, size)
	ref := node.Ref(must(node.Register(data, rma.RemoteRead)))
	check := func(fill byte) {
		for rank, result := range must(group.AskAll[[]byte](ctx, g, []byte("which?"))) {
			if !bytes.Equal(result.Reply, []byte{byte(rank), fill}) {
				log.Fatalf("rank %d answers %v for version %d", rank, result.Reply, fill)
			}
		}
	}
	for fill := byte(1); fill <= 12; fill++ { // two of three versions are replaced while they are on the way
		copy(data, bytes.Repeat([]byte{fill}, size))
		if fill%3 != 0 {
			must(0, g.BroadcastQuorum(ctx, 1, nil, ref))
			continue
		}
		must(0, g.Broadcast(ctx, nil, must(ref.Slice(0, size>>(12-fill)))))
		check(fill)
	}
	for _, m := range g.Members() {
		must(0, node.Send(ctx, m.PID, []byte("panic")))
		for m.PID.Equal(g.Members()[m.Rank].PID) {
			time.Sleep(time.Millisecond)
		}
	}
	must(0, g.Wait(ctx, len(os.Args[1:])))
	check(12)
	must(0, g.Stop(ctx))
	fmt.Println("passed")
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
