package main

import (
	"crypto/sha256"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/faultproxy"
	"railyard/rma"
)

type store struct{ region *rma.Region }

func (s store) Receive(ctx actor.Context) {
	switch request, _ := ctx.Message().([]byte); string(request) {
	case "ref":
		ctx.Respond(actors.NodeOf(ctx).Ref(s.region))
	case "hash":
		hash := sha256.Sum256(s.region.Bytes())
		ctx.Respond(hash[:])
	}
}

func setUpStore(node *actors.Node) error {
	region, err := node.Register(make([]byte, 4<<20), rma.RemoteWrite)
	if err != nil {
		return err
	}
	_, err = node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(store{region}.Receive), "store")
	return err
}

func server() {
	cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: "127.0.0.1:7401"})
	check(err)
	node := start(setUpStore, rail.TCP(serverAddress), rail.TCP("127.0.0.1:7401", rail.Advertised(cable.Addr())))

	prompt("cut rail 1")
	cable.Cut(faultproxy.BlackHole)
	prompt("repair it")
	cable.Heal()
	prompt("exit")
	stop(node)
}

func prompt(action string) {
	fmt.Println("Press Enter to", action)
	_, _ = fmt.Scanln()
}
