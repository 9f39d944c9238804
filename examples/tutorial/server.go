package main

import (
	"crypto/sha256"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rail"
	"railyard/rail/faultproxy"
	"railyard/rma"
)

func server() {
	cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: "127.0.0.1:7401"})
	check(err)
	root, node := start(rail.TCP(serverAddress), rail.TCP("127.0.0.1:7401", rail.Advertised(cable.Addr())))

	region, err := node.Register(make([]byte, 4<<20), rma.RemoteWrite)
	check(err)
	_, err = root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		switch request, _ := ctx.Message().([]byte); string(request) {
		case "ref":
			ctx.Respond(node.Ref(region))
		case "hash":
			hash := sha256.Sum256(region.Bytes())
			ctx.Respond(hash[:])
		}
	}), "store")
	check(err)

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
