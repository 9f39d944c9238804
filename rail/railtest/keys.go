package railtest

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"railyard/internal/base/iova"
	"railyard/internal/base/mem"
	"railyard/rail/railtest/rkeys"
)

// KeyPolicy says which free remote key a NIC hands out next.
type KeyPolicy uint8

// The key policies.
const (
	// KeysPerClass keeps a LIFO stack per size class, like the mlx5 driver.
	KeysPerClass = KeyPolicy(rkeys.PerClassLIFO)
	// KeysLIFO keeps one stack for all sizes.
	KeysLIFO = KeyPolicy(rkeys.SingleLIFO)
	// KeysRandom picks any free key.
	KeysRandom = KeyPolicy(rkeys.Random)
)

// NIC describes the simulated RDMA NICs of a network.
type NIC struct {
	Keys KeyPolicy
	// VirtualAddresses registers memory under its own address, as ibv_reg_mr does, instead of a range that is never reused.
	VirtualAddresses bool
}

// OneSided is WithNIC with the zero NIC.
func OneSided() Option { return WithNIC(NIC{}) }

// WithNIC gives every connection an RDMA NIC at each end. Writes land in the peer's memory when they are posted and complete a little
// later; faults of the cable hold up frames only. Keys are recycled, and a key stays valid during the 20 µs that deregistration takes.
func WithNIC(nic NIC) Option {
	return func(n *Network) {
		n.keys = &keys{nic: nic, allocator: rkeys.Allocator{Policy: rkeys.Policy(nic.Keys), Pick: rand.IntN}}
	}
}

// Landed returns the bytes that NICs have written, and how many keys were spent.
func (n *Network) Landed() (bytes, spent uint64) { return n.keys.landed.Load(), n.keys.spent.Load() }

// Pinned returns how many registrations the NICs hold, and their total size.
func (n *Network) Pinned() (registrations, bytes int) {
	n.keys.mu.Lock()
	defer n.keys.mu.Unlock()
	return n.keys.registrations, n.keys.pinned
}

// keys is the driver that all NICs of a network share.
type keys struct {
	nic           NIC
	addresses     iova.Space
	landed, spent atomic.Uint64
	// unwritable holds the regions in which a write has faulted. They are not registered again.
	unwritable sync.Map

	mu                    sync.Mutex
	allocator             rkeys.Allocator
	registrations, pinned int
}

func (k *keys) address(buf []byte) (uint64, error) {
	virtual := uint64(mem.Of(buf).Start)
	if k.nic.VirtualAddresses {
		return virtual, nil
	}
	return k.addresses.Take(virtual, uint64(len(buf)))
}

func (k *keys) take(size int) uint32 {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.registrations++
	k.pinned += size
	return k.allocator.Take(size)
}

func (k *keys) give(key uint32, size int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.registrations--
	k.pinned -= size
	k.allocator.Put(key, size)
}
