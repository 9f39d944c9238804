package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
)

// leaseWait is how long a copy waits for room in the pool, which a member that is finishing the previous version may be about to free.
const leaseWait = time.Second

// Store keeps the copies of broadcasts on the members' nodes. The members of a group that run on one node share each copy. One Store can
// serve several kinds, groups and nodes. It is safe for concurrent use.
type Store struct {
	cfg      actors.PoolConfig
	attempts sync.Map // the open attempts to connect, by actor system and peer

	mu sync.Mutex
	// Owner of the rest, and of each replica's holders: mu.
	pools    map[*actors.Node]*actors.Pool // until the node has shut down
	replicas map[replicaKey]*replica       // while they have holders, or gets in flight
	opened   chan struct{}                 // closed and replaced with each new replica
}

type replicaKey struct {
	node    *actors.Node
	group   string
	version uint64
}

// NewStore returns a store that has one such pool on each node, for versions of more than 16 KiB. A member keeps a version until it has
// handled the next, so the limit must fit two of each group, or three if sizes vary or a member is busy with one when the next comes.
func NewStore(pool actors.PoolConfig) *Store {
	return &Store{cfg: pool, pools: make(map[*actors.Node]*actors.Pool), replicas: make(map[replicaKey]*replica),
		opened: make(chan struct{})}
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
	if pool, err = node.NewPool(s.cfg); err != nil {
		return nil, err
	}
	s.pools[node] = pool
	go func() {
		<-node.Done()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.pools, node)
	}()
	return pool, nil
}

// find returns a node's copy of a version, or nil.
func (s *Store) find(key replicaKey) *replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replicas[key]
}

// await waits for a node's copy of a version, and returns nil if ctx ends first, or after abandonAfter.
func (s *Store) await(ctx context.Context, key replicaKey) *replica {
	ctx, cancel := context.WithTimeout(ctx, abandonAfter)
	defer cancel()
	for {
		s.mu.Lock()
		r, opened := s.replicas[key], s.opened
		s.mu.Unlock()
		if r != nil || !await(ctx, opened, nil) {
			return r
		}
	}
}

// open adds a holder to a node's copy of a version, and begins to fill it if it is new.
func (s *Store) open(key replicaKey, host, owner string, offer request, inline []byte) (*replica, error) {
	offsets, size, err := layout(offer.Sizes)
	if err != nil || offer.Origin == nil && len(inline) != size {
		return nil, actors.ErrBadPayload
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.replicas[key]
	if r == nil || context.Cause(r.ctx) != nil {
		r = &replica{store: s, key: key, host: host, owner: owner, offer: offer, offsets: offsets, size: size,
			pieceSize: min(max(offer.MaxPiece, maxInline/2), maxPiece), pulling: make(chan struct{}, 1),
			awaited: make(map[int]chan struct{})}
		r.ctx, r.cancel = context.WithCancelCause(context.Background())
		s.replicas[key] = r
		close(s.opened)
		s.opened = make(chan struct{})
		if offer.Origin == nil {
			r.memory, r.have = slices.Clone(inline), size // the clone is aligned
			context.AfterFunc(r.ctx, r.forget)
		} else {
			go r.fill()
		}
	}
	r.holders++
	return r, nil
}

// replica is a node's copy of a version.
type replica struct {
	store     *Store
	key       replicaKey
	host      string // the id of the one that has opened it
	owner     string // the address of the group's owner
	offer     request
	offsets   []int
	size      int
	holders   int
	ctx       context.Context // ends after the last holder, or with the reason why the copy has failed
	cancel    context.CancelCauseFunc
	pieceSize int    // of each piece but the last
	memory    []byte // set, like ref, before have grows
	ref       rma.Ref
	pulling   chan struct{} // holds a token while gets may be in flight

	mu sync.Mutex
	// Owner of the rest: mu.
	have      int                   // this many bytes have arrived
	arrived   []bool                // by piece; nil until the memory is leased
	awaited   map[int]chan struct{} // each is closed when its piece arrives
	stopped   bool                  // see opStop
	active    time.Time             // when have last grew, or the owner polled
	interrupt context.CancelFunc    // ends the transfer
	readers   []*actor.PID          // the hosts that read it by RDMA
}

// fill leases the memory, and fetches the data.
func (r *replica) fill() {
	defer func() { context.AfterFunc(r.ctx, r.forget) }() // not while gets are in flight
	pool, err := r.store.Pool(r.key.node)
	var buffer *actors.Buffer
	if err == nil {
		brief, cancel := context.WithTimeout(r.ctx, leaseWait)
		defer cancel()
		evict := time.AfterFunc(leaseWait/2, func() { r.store.evictAbandoned(r.key.node) })
		buffer, err = pool.Lease(brief, r.size, rma.RemoteRead)
		evict.Stop()
	}
	if errors.Is(err, rma.ErrTooLarge) {
		err = fmt.Errorf("%w%.0w", err, rma.ErrLimit)
	}
	if err != nil {
		r.cancel(fmt.Errorf("no room for %d bytes in the store's pool: %w%s", r.size, err, r.store.explainFull(r.key)))
		return
	}
	r.mu.Lock()
	r.memory, r.ref, r.arrived = buffer.Bytes(), buffer.Ref(), make([]bool, (r.size+r.pieceSize-1)/r.pieceSize)
	r.mu.Unlock()
	r.fetch()
	context.AfterFunc(r.ctx, func() { releaseAfterReads(r.key.node, buffer, r.addReader(nil), r.key.version) })
}

// explainFull names the owners of the other groups that hold memory of a node's pool, or returns "". Their copies are not evicted, because
// an owner that has crashed looks like one behind a firewall that rejects.
func (s *Store) explainFull(wanted replicaKey) string {
	const maxNamed = 4
	s.mu.Lock()
	defer s.mu.Unlock()
	var owners []string
	for key, r := range s.replicas {
		if key.node == wanted.node && key.group != wanted.group && r.offer.Origin != nil && r.holders > 0 {
			owners = append(owners, r.owner)
		}
	}
	if len(owners) == 0 {
		return ""
	}
	slices.Sort(owners)
	owners = slices.Compact(owners)
	return fmt.Sprintf("; groups of %q also use the pool: if such an owner has crashed, its memory is free after this node's OutageLimit, "+
		"or at once with Config.EndOnRefusal; or raise the limit by one version", owners[:min(len(owners), maxNamed)])
}

// evictAbandoned ends a node's incomplete copies whose owners have fallen silent. An owner that was only cut off offers its version again.
func (s *Store) evictAbandoned(node *actors.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, r := range s.replicas {
		r.mu.Lock()
		if key.node == node && r.interrupt != nil && r.have < r.size && time.Since(r.active) > leaseWait/3 {
			r.cancel(fmt.Errorf("the incomplete copy had to make room%.0w", rma.ErrLimit))
		}
		r.mu.Unlock()
	}
}

// arrive makes a piece available to the members and to other nodes.
func (r *replica) arrive(piece, size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.arrived[piece], r.have, r.active = true, r.have+size, time.Now()
	if awaited := r.awaited[piece]; awaited != nil {
		close(awaited)
		delete(r.awaited, piece)
	}
}

// find checks the pieces that hold the bytes from first to last. It returns how far they can be read. If one is missing, it also returns a
// channel that is closed when that piece arrives.
func (r *replica) find(first, last int) (available reply, missing <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.have == r.size {
		return reply{Have: r.size, Ref: r.ref}, nil
	}
	piece := min(max(first, 0), r.size) / r.pieceSize
	for ; piece <= min(last, r.size-1)/r.pieceSize; piece++ {
		if r.arrived == nil || !r.arrived[piece] {
			if r.awaited[piece] == nil {
				r.awaited[piece] = make(chan struct{})
			}
			return reply{Have: piece * r.pieceSize}, r.awaited[piece]
		}
	}
	return reply{Have: min(piece*r.pieceSize, r.size), Ref: r.ref}, nil
}

// await waits for the pieces that hold the bytes from first to last.
func (r *replica) await(ctx context.Context, first, last int) (reply, error) {
	for r.ctx.Err() == nil && ctx.Err() == nil {
		available, missing := r.find(first, last)
		if missing == nil {
			return available, nil
		}
		first = available.Have
		await(ctx, missing, r.ctx.Done())
	}
	return reply{}, errors.Join(context.Cause(r.ctx), ctx.Err())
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
		r.cancel(nil)
	}
}

func (r *replica) forget() {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	if r.store.replicas[r.key] == r {
		delete(r.store.replicas, r.key)
	}
}
