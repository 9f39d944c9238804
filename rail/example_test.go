package rail_test

import (
	"context"
	"fmt"
	"time"

	"railyard/rail"
)

// To follow failovers, subscribe to a node's events, which actors.Node.Events returns.
func ExampleEvents_Subscribe() {
	events := rail.NewEvents() // a node has its own
	ctx, done := context.WithCancel(context.Background())
	defer done()
	news := events.Subscribe(ctx)

	events.Publish(rail.Event{Kind: rail.RailRetired, Peer: "10.0.0.2:7400", Rail: 1, Rerouted: 812_345, Gap: 131 * time.Millisecond})
	events.Close()

	for e := range news {
		if e.Kind == rail.RailRetired {
			fmt.Printf("rail %d to %s: other rails carry %d bytes, after %v\n", e.Rail, e.Peer, e.Rerouted, e.Gap)
		}
	}
	// Output: rail 1 to 10.0.0.2:7400: other rails carry 812345 bytes, after 131ms
}
