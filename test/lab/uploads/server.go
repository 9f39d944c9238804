package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"log"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

// startServer follows the template of docs/guides/server.md. It does not stop its actors, or wait for them.
func startServer(s *nodeproc.Server, r role) (string, error) {
	cfg := r.config()
	cfg.Setup = func(node *actors.Node) error { return spawnStores(s, node) }
	node, err := actors.Start(actors.NewSystem(), cfg)
	if err != nil {
		return "", err
	}
	s.OnStop = func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := node.Shutdown(ctx); err != nil {
			log.Println("stopped, but a peer did not confirm everything:", err)
		}
		time.Sleep(r.Linger)
		return nil
	}
	return node.Address(), nil
}

func spawnStores(s *nodeproc.Server, node *actors.Node) error {
	pool, err := node.NewPool(actors.PoolConfig{Limit: 256 * largest})
	if err != nil {
		return err
	}
	for _, k := range kinds() {
		a := &store{kind: k, parent: s, node: node, pool: pool, uploads: make(map[string]upload)}
		if _, err := node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(a.receive), k.String()); err != nil {
			return err
		}
	}
	return nil
}

// store is the actor for one kind of upload.
type store struct {
	kind
	parent  *nodeproc.Server
	node    *actors.Node
	pool    *actors.Pool
	uploads map[string]upload
	lastID  int
}

// upload is memory that a writer has reserved.
type upload struct {
	reserve
	ref     rma.Ref
	use     func(func([]byte) error) error
	release func() error
}

func (a *store) receive(c actor.Context) {
	switch m := c.Message().(type) {
	case reserve:
		u, err := a.allocate(m)
		if err != nil {
			c.Respond(err)
			return
		}
		id := a.newID()
		a.uploads[id] = u
		c.Respond(reserved{id, u.ref})
	case written:
		switch err := a.commit(m.ID); {
		case c.Sender() == nil:
		case err != nil:
			c.Respond(err)
		default:
			c.Respond(m)
		}
	}
}

// newID counts from 1 in each process, as a plain server does. A commit by call needs an ID that no other process issues.
func (a *store) newID() string {
	if a.Announced == byCall {
		return rand.Text()
	}
	a.lastID++
	return strconv.Itoa(a.lastID)
}

func (a *store) allocate(r reserve) (upload, error) {
	switch a.Memory {
	case inPool:
		buf, err := a.pool.Lease(context.Background(), r.Size, rma.RemoteWrite) // the pool never fills
		if err != nil {
			return upload{}, err
		}
		return upload{r, buf.Ref(), buf.Use, buf.Release}, nil
	case inAlloc:
		memory, err := a.node.Alloc(r.Size)
		if err != nil {
			return upload{}, err
		}
		return a.register(r, memory, a.node.Free)
	}
	return a.register(r, make([]byte, r.Size), func([]byte) error { return nil })
}

func (a *store) register(r reserve, memory []byte, free func([]byte) error) (upload, error) {
	region, err := a.node.Register(memory, rma.RemoteWrite)
	if err != nil {
		return upload{}, err
	}
	return upload{reserve: r, ref: a.node.Ref(region),
		use:     func(read func([]byte) error) error { return read(memory) },
		release: func() error { return errors.Join(region.Revoke(), free(memory)) },
	}, nil
}

// commit reads an upload, and tells the parent what it held.
func (a *store) commit(id string) error {
	u, ok := a.uploads[id]
	if !ok {
		return errors.New("unknown upload")
	}
	delete(a.uploads, id)
	err := u.use(func(data []byte) error {
		time.Sleep(time.Duration(u.Seed%10) * time.Millisecond) // as for opening a file
		used.Send(a.parent, use{u.Seed, bytes.Equal(data, u.content())})
		return nil
	})
	return errors.Join(err, u.release())
}
