package main

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/rma"
)

const (
	entryKind = "entry"
	// uploadTime is how long a writer has between reserve and commit. If it dies, its buffer returns to the pool after that.
	uploadTime = 10 * time.Second
	// valueTime is how long a value is kept.
	valueTime = 10 * time.Minute
	// spaceWait is how long a write waits for space in a full pool. The key's other requests wait behind it.
	spaceWait = time.Second
)

var (
	errMiss       = errors.New("cache: no such key")
	errUploadLost = errors.New("cache: the upload has expired, or its key has moved")
)

// The requests to an entry. Each is answered with an rma.Ref, or an error. Values are never inside a message.
type (
	reserve struct{ Size int }
	commit  struct{ Upload rma.Ref }
	lookup  struct{}
)

// What every node registers in its configuration.
var (
	messageTypes = map[string]any{"reserve": reserve{}, "commit": commit{}, "lookup": lookup{}}
	replyErrors  = map[string]error{"miss": errMiss, "upload-lost": errUploadLost, "full": rma.ErrLimit}
)

// entry is the grain of one key. It owns its buffers, so they are freed when it stops or moves to another member.
type entry struct {
	pool    *actors.Pool
	value   *actors.Buffer            // read-only; nil before the first commit
	uploads map[string]*actors.Buffer // by their Ref
}

func entries(pool *actors.Pool) *cluster.Kind {
	return cluster.NewKind(entryKind, actor.PropsFromProducer(func() actor.Actor {
		return &entry{pool: pool, uploads: make(map[string]*actors.Buffer)}
	}))
}

// Receive implements actor.Actor.
func (e *entry) Receive(c actor.Context) {
	var buf *actors.Buffer
	var err error
	switch m := c.Message().(type) {
	case reserve:
		buf, err = e.reserve(c.Self(), m.Size)
	case commit:
		buf, err = e.commit(c.Self(), m.Upload)
	case lookup:
		if buf = e.value; buf == nil || buf.Err() != nil {
			err = errMiss
		}
	default:
		return
	}
	if err != nil {
		c.Respond(err)
		return
	}
	c.Respond(buf.Ref())
}

// reserve leases a buffer for a new value. Readers get the old value until the commit.
func (e *entry) reserve(self *actor.PID, size int) (*actors.Buffer, error) {
	maps.DeleteFunc(e.uploads, func(_ string, buf *actors.Buffer) bool { return buf.Err() != nil })
	ctx, cancel := context.WithTimeout(context.Background(), spaceWait)
	defer cancel()
	buf, err := e.pool.Lease(ctx, size, rma.RemoteWrite, actors.OwnedBy(self), actors.ExpiresAfter(uploadTime))
	if err == nil {
		e.uploads[string(buf.Ref())] = buf
	}
	return buf, err
}

// commit makes an upload the value. The old value can be released at once: a get that is still reading it fails, and sees no other bytes.
func (e *entry) commit(self *actor.PID, upload rma.Ref) (*actors.Buffer, error) {
	buf := e.uploads[string(upload)]
	delete(e.uploads, string(upload))
	if buf == nil || buf.Keep(actors.OwnedBy(self), actors.ExpiresAfter(valueTime)) != nil {
		return nil, errUploadLost
	}
	if err := buf.Seal(); err != nil {
		return nil, err
	}
	old := e.value
	if e.value = buf; old == nil {
		return buf, nil
	}
	return buf, old.Release()
}

// cache is the client. It works the same for keys on its own member and on others.
type cache struct {
	node    *actors.Node
	cluster *cluster.Cluster
}

func (c cache) ask(ctx context.Context, key string, request any) (rma.Ref, error) {
	return grain.Ask[rma.Ref](ctx, c.node, c.cluster, key, entryKind, request)
}

// Set stores a value that is not empty. After an error the key has its old value, the new one, or none. It never has a part of either.
func (c cache) Set(ctx context.Context, key string, value []byte) error {
	upload, err := c.ask(ctx, key, reserve{Size: len(value)})
	if err != nil {
		return err
	}
	if err := c.node.Put(ctx, upload, 0, value); err != nil {
		return err
	}
	_, err = c.ask(ctx, key, commit{Upload: upload})
	return err
}

// Get returns a key's value, or errMiss.
func (c cache) Get(ctx context.Context, key string) ([]byte, error) {
	for {
		ref, err := c.ask(ctx, key, lookup{})
		if err != nil {
			return nil, err
		}
		value := make([]byte, ref.Len())
		switch err := c.node.Get(ctx, ref, 0, value); {
		case err == nil:
			return value, nil
		case !errors.Is(err, rma.ErrRevoked) && !errors.Is(err, rma.ErrUnknownRegion): // these mean that it was replaced meanwhile
			return nil, err
		}
	}
}
