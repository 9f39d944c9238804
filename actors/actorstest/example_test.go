package actorstest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/actorstest"
)

func spawnEcho(n *actorstest.Node) {
	_, _ = n.System.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if ctx.Sender() != nil {
			ctx.Respond(ctx.Message())
		}
	}), "echo")
}

// A request survives a partition of 20 s. In synctest's virtual time the test takes milliseconds.
func requestSurvivesPartition(t *testing.T) {
	c := actorstest.New(t, 2, actorstest.Setup(spawnEcho))
	c.Partition(1)
	time.AfterFunc(20*time.Second, c.Heal)
	if err := c.Node(0).System.Root.RequestFuture(c.Node(1).PID("echo"), []byte("hello"), time.Minute).Wait(); err != nil {
		t.Fatal(err)
	}
}

func Example() {
	_ = func(t *testing.T) { synctest.Test(t, requestSurvivesPartition) } // the body of a Test function
	// Output:
}
