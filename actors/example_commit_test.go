package actors_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

// A client reserves a buffer, fills it with a put, and commits it with a call. The put alone proves only that the bytes are in the memory
// of one process, which can restart before an actor uses them. So the client begins again after any error. After a commit with
// an unknown outcome, that may store the value twice, which must be harmless.
func ExampleNode_Put_commit() {
	type commit struct{ ID string }
	types := map[string]any{"reserve": reserve{}, "upload": upload{}, "commit": commit{}}
	startServer := func(address string) exampleNode {
		var pool *actors.Pool
		uploads := make(map[string]*actors.Buffer) // a real server also removes the entries whose Buffer.Err is not nil
		cfg := actors.Config{Rails: []rail.Binding{rail.TCP(address)}, JSONTypes: types}
		return startNode(cfg, service{"store", func(c actor.Context) {
			switch m := c.Message().(type) {
			case *actor.Started:
				pool = must(actors.NodeOf(c).NewPool(actors.PoolConfig{Limit: 1 << 20}))
			case reserve:
				buf, err := pool.TryLease(m.Size, rma.RemoteWrite, actors.ExpiresAfter(time.Minute))
				if err != nil {
					c.Respond(err)
					return
				}
				id := rand.Text() // a counter would repeat its IDs after a restart
				uploads[id] = buf
				c.Respond(upload{id, buf.Ref()})
			case commit:
				buf, ok := uploads[m.ID]
				if !ok {
					c.Respond(errors.New("unknown upload"))
					return
				}
				delete(uploads, m.ID)
				c.Respond(buf.Use(func(data []byte) error {
					_, err := fmt.Printf("stored %s\n", data) // a real store writes to its disk before it answers
					return err
				}))
				check(buf.Release())
			}
		}})
	}
	server, client := startServer("127.0.0.1:0"), startNode(actors.Config{JSONTypes: types})
	defer client.stop()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	store := server.pid("store")
	for attempt := 1; attempt <= 3; attempt++ {
		to, err := actors.Ask[upload](ctx, client.Node, store, reserve{Size: 5})
		if err == nil {
			err = client.Put(ctx, to.Ref, 0, []byte("hello"))
		}
		if attempt == 1 { // the store restarts at the worst moment
			server.stop()
			server = startServer(store.Address)
		}
		if err == nil {
			_, err = client.Ask(ctx, store, commit{to.ID})
		}
		fmt.Printf("attempt %d committed: %t\n", attempt, err == nil)
		if err == nil {
			break
		}
	}
	server.stop()
	// Output:
	// attempt 1 committed: false
	// stored hello
	// attempt 2 committed: true
}
