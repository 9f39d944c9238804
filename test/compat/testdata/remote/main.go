// This program uses protoactor's remote. The diff in docs/start/protoactor.md turns it into one that uses Railyard.
package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func main() {
	port := 7400
	if len(os.Args) > 1 {
		port = 0
	}
	system := actor.NewActorSystem()
	if _, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Respond(m)
		}
	}), "echo"); err != nil {
		log.Fatal(err)
	}
	r := remote.NewRemote(system, remote.Configure("127.0.0.1", port))
	r.Start()
	defer r.Shutdown(false)

	if port == 0 {
		echo := actor.NewPID("127.0.0.1:7400", "echo")
		fmt.Println(system.Root.RequestFuture(echo, wrapperspb.String(os.Args[1]), 30*time.Second).Result())
		return
	}
	fmt.Println("Press Enter to exit")
	fmt.Scanln()
}
