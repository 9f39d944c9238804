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

type store struct {
	memory []byte
	region *rma.Region
}

func (s *store) Receive(ctx actor.Context) {
	switch request, _ := ctx.Message().([]byte); string(request) {
	case "ref":
		node := actors.NodeOf(ctx)
		if s.region == nil {
			var err error
			s.region, err = node.Register(s.memory, rma.RemoteWrite)
			check(err)
		}
		ctx.Respond(node.Ref(s.region))
	case "hash":
		hash := sha256.Sum256(s.memory)
		ctx.Respond(hash[:])
	}
}

func server() {
	system := actor.NewActorSystem()
	props := actor.PropsFromProducer(func() actor.Actor { return &store{memory: make([]byte, 4<<20)} })
	_, err := system.Root.SpawnNamed(props, "store")
	check(err)

	cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: "127.0.0.1:7401"})
	check(err)
	node := start(system, rail.TCP(serverAddress), rail.TCP("127.0.0.1:7401", rail.Advertised(cable.Addr())))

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
