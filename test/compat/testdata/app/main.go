// App is a user's program outside the module. It panics unless each feature works.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/test"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

const patience = time.Minute

type order struct{ Item string }

type host struct {
	*actors.Node
	system *actor.ActorSystem
}

var echo = actor.PropsFromFunc(func(c actor.Context) {
	if c.Sender() != nil {
		c.Respond(c.Message())
	}
})

func start(types map[string]any) host {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	return host{must(actors.Start(system, actors.Config{
		Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")}, Secret: []byte("app"),
		Kinds: map[string]*actor.Props{"echo": echo}, JSONTypes: types, MaxMessage: 64 << 10, Window: 1 << 20,
	})), system}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	types := map[string]any{"order": &order{}}
	a, b := start(types), start(types)
	pid := must(a.Spawn(ctx, b.Address(), "echo"))
	passed("spawn", pid.Address == b.Address())
	passed("messages", string(must(a.system.Root.RequestFuture(pid, []byte("hi"), patience).Result()).([]byte)) == "hi")
	passed("JSON", must(a.system.Root.RequestFuture(pid, &order{"tea"}, patience).Result()).(*order).Item == "tea")
	passed("watch", must(a.system.Root.PoisonFuture(pid).Result()).(*actor.Terminated).Who.Equal(pid))
	passed("dead letter", errors.Is(a.system.Root.RequestFuture(pid, []byte("hi"), patience).Wait(), actor.ErrDeadLetter))
	passed("put over two rails", put(ctx, a, b))
	passed("flow control", flowControl(ctx, a, b))
	passed("grain", grain(ctx, start(nil), start(nil)))
	check(errors.Join(a.Shutdown(ctx), b.Shutdown(ctx)))
}

func put(ctx context.Context, a, b host) bool {
	data := bytes.Repeat([]byte("payload"), 2<<20)
	region := must(b.Register(make([]byte, len(data)), rma.RemoteWrite))
	peer := must(a.Connect(ctx, b.Address()))
	for {
		check(peer.Put(ctx, region.Key(), 0, data))
		if r := peer.Rails(); len(r) == 2 && min(r[0].BytesOut, r[1].BytesOut) > 1<<20 {
			return bytes.Equal(region.Bytes(), data)
		}
	}
}

// flowControl reports whether a stalled actor stops its sender within the window, and releases it again.
func flowControl(ctx context.Context, a, b host) bool {
	resume := make(chan struct{})
	must(b.system.Root.SpawnNamed(actor.PropsFromFunc(func(actor.Context) { <-resume }), "slow"))
	slow, message := actor.NewPID(b.Address(), "slow"), make([]byte, 16<<10)
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var err error
	for i := 0; i < 128 && err == nil; i++ {
		err = a.Send(short, slow, message)
	}
	close(resume)
	for range 1000 {
		check(a.Send(ctx, slow, message))
	}
	return errors.Is(err, rma.ErrWindowFull)
}

func grain(ctx context.Context, a, b host) bool {
	agent := test.NewInMemAgent()
	join := func(h host, kinds ...*cluster.Kind) *cluster.Cluster {
		c := cluster.New(h.system, cluster.Configure("app", test.NewTestProvider(agent), disthash.New(), actors.ClusterRemote(h.Node),
			cluster.WithKinds(kinds...)))
		c.StartMember()
		return c
	}
	join(b, cluster.NewKind("echo", echo))
	caller := join(a)
	for caller.MemberList.Length() < 2 {
		check(ctx.Err())
		time.Sleep(10 * time.Millisecond)
	}
	reply := must(caller.Request("one", "echo", wrapperspb.String("hi")))
	return reply.(*wrapperspb.StringValue).GetValue() == "hi" && caller.Get("one", "echo").Address == b.Address()
}

func passed(what string, ok bool) {
	if !ok {
		panic(what + " failed")
	}
	fmt.Printf("%s ok; ", what)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
