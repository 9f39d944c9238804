package actors_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
)

// A server leases a buffer with a time limit. When the client commits its upload, the server keeps the buffer and makes it read-only.
func ExampleBuffer_Keep() {
	const size = 16 << 20
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	var pool *actors.Pool
	var buf *actors.Buffer
	server := startNode(actors.Config{}, service{"store", func(c actor.Context) {
		switch request := c.Message().(type) {
		case []byte: // reserve; if the client never commits, the buffer returns to the pool
			if pool == nil {
				pool = must(actors.NodeOf(c).NewPool(actors.PoolConfig{Limit: 4 * size}))
			}
			leased, err := pool.TryLease(size, rma.RemoteWrite, actors.ExpiresAfter(time.Minute))
			if err != nil { // the pool is full
				c.Respond(err)
				return
			}
			buf = leased
			c.Respond(buf.Ref())
		case rma.Ref: // commit; from now on it is read-only, and lasts as long as this actor
			if buf == nil || !bytes.Equal(request, buf.Ref()) { // the server has restarted, or another upload has begun
				c.Respond(errors.New("unknown upload"))
				return
			}
			if err := errors.Join(buf.Keep(actors.OwnedBy(c.Self())), buf.Seal()); err != nil { // the buffer has expired
				c.Respond(err)
				return
			}
			c.Respond(buf.Ref())
		}
	}})
	defer server.stop()
	client := startNode(actors.Config{})
	defer client.stop()
	store := server.pid("store")

	writable := must(actors.Ask[rma.Ref](ctx, client.Node, store, []byte("reserve")))
	check(client.Put(ctx, writable, 0, bytes.Repeat([]byte("railyard"), size/8)))
	readable := must(actors.Ask[rma.Ref](ctx, client.Node, store, writable))

	tail := make([]byte, 4)
	check(client.Get(ctx, readable, size-4, tail))
	fmt.Printf("%d bytes that end in %q\n", readable.Len(), tail)
	// Output: 16777216 bytes that end in "yard"
}

// A buffer is tied to an actor of the client, and goes back to the pool when that actor stops.
func ExampleOwnedBy() {
	type reserve struct {
		Size  int
		Owner *actor.PID
	}
	cfg := actors.Config{JSONTypes: map[string]any{"reserve": reserve{}}}
	leases := make(chan *actors.Buffer, 1) // only so that main can observe the buffer
	var pool *actors.Pool
	server := startNode(cfg, service{"store", func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			pool = must(actors.NodeOf(c).NewPool(actors.PoolConfig{Limit: 1 << 20}))
		case reserve:
			buf, err := pool.TryLease(m.Size, rma.RemoteWrite, actors.OwnedBy(m.Owner), actors.ExpiresAfter(time.Minute))
			if err != nil {
				c.Respond(err)
				return
			}
			leases <- buf
			c.Respond(buf.Ref())
		}
	}})
	defer server.stop()
	client := startNode(cfg)
	defer client.stop()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	owner := client.spawn(func(actor.Context) {}) // one for each upload
	ref := must(actors.Ask[rma.Ref](ctx, client.Node, server.pid("store"), reserve{Size: 8, Owner: owner}))
	check(client.Put(ctx, ref, 0, []byte("rail")))
	client.root.Stop(owner) // the client gives up halfway; it also does this after a finished upload

	buf := <-leases
	<-buf.Done()
	fmt.Println("the lease has ended:", errors.Is(buf.Err(), actors.ErrReleased))
	fmt.Println("a late put is refused:", errors.Is(client.Put(ctx, ref, 4, []byte("yard")), rma.ErrRevoked))
	// Output:
	// the lease has ended: true
	// a late put is refused: true
}

// One put fills two buffers that lie anywhere in the pool.
func ExamplePool_Join() {
	const blockSize = 4
	filled := make(chan struct{})
	server := startNode(actors.Config{}, service{"cache", func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			close(filled)
		}
	}})
	defer server.stop()
	client := startNode(actors.Config{})
	defer client.stop()

	pool := must(server.NewPool(actors.PoolConfig{Limit: 1 << 20}))
	var blocks []*actors.Buffer
	for range 3 {
		blocks = append(blocks, must(pool.TryLease(blockSize, rma.RemoteWrite)))
	}
	ref, release, err := pool.Join([]*actors.Buffer{blocks[2], blocks[0]}, rma.RemoteWrite)
	check(err)

	pieces := []rma.Piece{{Offset: 0, Data: []byte("rail")}, {Offset: blockSize, Data: []byte("yard")}}
	check(client.PutV(context.Background(), ref, pieces, rma.Notify(server.pid("cache"), []byte("filled"))))

	<-filled
	check(release()) // no put can change the blocks any more, and they stay leased
	fmt.Printf("%q %q %q\n", blocks[0].Bytes(), blocks[1].Bytes(), blocks[2].Bytes())
	// Output: "yard" "\x00\x00\x00\x00" "rail"
}

type (
	reserve struct{ Size int }
	written struct{ ID string }
	upload  struct {
		ID  string
		Ref rma.Ref
	}
)

type inbox struct {
	pool    *actors.Pool
	uploads map[string]*actors.Buffer
	results chan<- string
}

func (a *inbox) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *actor.Started:
		a.pool = must(actors.NodeOf(c).NewPool(actors.PoolConfig{Limit: 1 << 20}))
	case reserve:
		buf, err := a.pool.TryLease(m.Size, rma.RemoteWrite, actors.ExpiresAfter(time.Minute))
		if err != nil {
			c.Respond(err)
			return
		}
		id := rand.Text() // a counter would repeat its IDs after a restart
		a.uploads[id] = buf
		c.Respond(upload{id, buf.Ref()})
	case written:
		buf, ok := a.uploads[m.ID]
		if !ok {
			return
		}
		delete(a.uploads, m.ID)
		err := buf.Seal() // so that no further put can change the bytes
		if err == nil {
			err = buf.Use(func(data []byte) error {
				a.results <- fmt.Sprintf("received %s", data)
				return nil
			})
		}
		if err != nil { // the buffer expired while this message was in the mailbox
			a.results <- err.Error()
		}
		check(buf.Release())
	}
}

// A put carries a message, which an actor at the target receives once every byte is in place.
//
// The notification is an ordinary message, so the buffer may have ended before the actor handles it. It therefore has the upload's ID.
// A put that fails sends no notification. Its buffer expires, but its entry in uploads stays, so a real server also removes the entries
// whose Buffer.Err is not nil.
func ExampleNode_Put_notify() {
	cfg := actors.Config{JSONTypes: map[string]any{"reserve": reserve{}, "upload": upload{}, "written": written{}}}
	results := make(chan string, 1)
	box := &inbox{uploads: make(map[string]*actors.Buffer), results: results}
	server, client := startNode(cfg, service{"inbox", box.Receive}), startNode(cfg)
	defer server.stop()
	defer client.stop()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	pid := server.pid("inbox")
	to := must(actors.Ask[upload](ctx, client.Node, pid, reserve{Size: 5}))
	check(client.Put(ctx, to.Ref, 0, []byte("hello"), rma.Notify(pid, written{to.ID})))
	fmt.Println(<-results)
	// Output: received hello
}
