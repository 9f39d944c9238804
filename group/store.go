package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"railyard/actors"
	"railyard/rma"
)

// leaseWait is how long a copy waits for room in the pool, which a member that is finishing the previous version may be about to free.
const leaseWait = time.Second

// Store keeps the copies of broadcasts on the members' nodes. The members of a group that run on one node share each copy. One Store can
// serve several kinds, groups and nodes. It is safe for concurrent use.
type Store struct {
	cfg actors.PoolConfig

	mu sync.Mutex
	// Owner of the rest, and of each replica's holders: mu.
	pools    map[*actors.Node]*actors.Pool // until the node has shut down
	replicas map[replicaKey]*replica       // while they have holders
}

type replicaKey struct {
	node    *actors.Node
	group   string
	version uint64
}

// NewStore returns a store that has one such pool on each node, for versions of more than 16 KiB. A member keeps a version until it has
// handled the next, so the limit must fit two of each group, or three if sizes vary or a member is busy with one when the next comes.
func NewStore(pool actors.PoolConfig) *Store {
	return &Store{cfg: pool, pools: make(map[*actors.Node]*actors.Pool), replicas: make(map[replicaKey]*replica)}
}

// Pool returns the store's pool on a node, and creates it at the first use. Its errors are those of actors.Node.NewPool.
func (s *Store) Pool(node *actors.Node) (pool *actors.Pool, err error) {
	if node == nil {
		return nil, errNilNode
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if pool = s.pools[node]; pool != nil {
		return pool, nil
	}
	if pool, err = node.NewPool(s.cfg); err == nil {
		s.pools[node] = pool
		go func() { <-node.Done(); s.mu.Lock(); defer s.mu.Unlock(); delete(s.pools, node) }()
	}
	return pool, err
}

// find returns a node's copy of a version, or nil.
func (s *Store) find(key replicaKey) *replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replicas[key]
}

// open adds a holder to a node's copy of a version, and begins to fill it if it is new.
func (s *Store) open(key replicaKey, offer request, inline []byte) (*replica, error) {
	offsets, size, err := layout(offer.Sizes)
	if err != nil || offer.Origin == nil && len(inline) != size {
		return nil, actors.ErrBadPayload
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.replicas[key]
	if r == nil || context.Cause(r.ctx) != nil {
		r = &replica{store: s, key: key, offer: offer, offsets: offsets, size: size, source: offer.Source, advanced: make(chan struct{})}
		r.ctx, r.cancel = context.WithCancelCause(context.Background())
		if s.replicas[key] = r; offer.Origin == nil {
			r.memory, r.have = slices.Clone(inline), size // the clone is aligned
		} else {
			go r.fill()
		}
	}
	r.holders++
	return r, nil
}

// replica is a node's copy of a version.
type replica struct {
	store   *Store
	key     replicaKey
	offer   request
	offsets []int
	size    int
	holders int
	ctx     context.Context // ends after the last holder, or with the reason why the copy has failed
	cancel  context.CancelCauseFunc
	memory  []byte // set, like ref, before have grows
	ref     rma.Ref

	mu sync.Mutex
	// Owner of the rest: mu.
	have     int           // this many of its first bytes have arrived
	advanced chan struct{} // closed and replaced when have grows
	source   hostID
	redirect context.CancelFunc // ends the use of the source
}

// fill leases the memory, and fetches the data.
func (r *replica) fill() {
	pool, err := r.store.Pool(r.key.node)
	var buffer *actors.Buffer
	if err == nil {
		brief, cancel := context.WithTimeout(r.ctx, leaseWait)
		defer cancel()
		buffer, err = pool.Lease(brief, r.size, rma.RemoteRead)
	}
	if errors.Is(err, rma.ErrTooLarge) {
		err = fmt.Errorf("%w: %w", err, rma.ErrLimit)
	}
	if err != nil {
		r.cancel(fmt.Errorf("no room for %d bytes in the store's pool: %w", r.size, err))
		return
	}
	r.memory, r.ref = buffer.Bytes(), buffer.Ref()
	if err := r.fetch(); err != nil {
		r.cancel(err)
	}
	context.AfterFunc(r.ctx, func() { _ = buffer.Release() }) // after a failure of an RDMA device, the pool keeps the memory
}

// await returns the progress once it is beyond have.
func (r *replica) await(ctx context.Context, have int) (reply, error) {
	for {
		r.mu.Lock()
		now, advanced := r.have, r.advanced
		r.mu.Unlock()
		if now > max(have, 0) || now == r.size {
			return reply{Have: now, Ref: r.ref}, nil
		}
		if !await(ctx, advanced, r.ctx.Done()) || r.ctx.Err() != nil {
			return reply{}, errors.Join(context.Cause(r.ctx), ctx.Err())
		}
	}
}

// parts divides a complete copy. The result is not nil.
func (r *replica) parts() [][]byte {
	parts := make([][]byte, len(r.offsets))
	for i, begin := range r.offsets {
		parts[i] = slices.Clip(r.memory[begin : begin+r.offer.Sizes[i]])
	}
	return parts
}

// release removes a holder.
func (r *replica) release() {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	if r.holders--; r.holders == 0 {
		if r.cancel(nil); r.store.replicas[r.key] == r {
			delete(r.store.replicas, r.key)
		}
	}
}
