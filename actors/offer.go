package actors

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/pool"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// Offer lets peers read an actor's data, which may be empty, and returns a reference to it. Call it inside Receive. It copies nothing, and
// needs no [Pool]. The offer lasts until release is called, or the actor stops or restarts; gets then fail as for a [Buffer].
//
// Do not change data meanwhile. release may be called repeatedly, from any goroutine, and has the error of [Buffer.Release].
// Offer's errors are those of [Node.Register], and [ErrNoTarget] if the actor's system has no node.
func Offer(c actor.Context, data []byte) (ref rma.Ref, release func() error, err error) {
	n := NodeOf(c)
	if n == nil {
		return nil, nil, cause.Reword(ErrNoTarget, "offering %d bytes: the actor's system has no node", len(data))
	}
	memory := data
	if len(data) == 0 { // a region cannot be empty, but the range of a Ref can
		memory = make([]byte, 1)
	}
	region, err := n.Register(memory, rma.RemoteRead)
	if err != nil {
		return nil, nil, fmt.Errorf("offering %d bytes: %w", len(data), err)
	}
	ref, _ = n.Ref(region).Slice(0, len(data)) // the range is inside the region
	return ref, pool.Follow(n.forPool(), region, pool.Terms{Owned: true, Owner: c.Self()}), nil
}
