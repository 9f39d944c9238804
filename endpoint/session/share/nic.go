package share

import (
	"maps"
	"sync"
	"sync/atomic"
	"weak"
)

// NIC counts the bulk data that a node's connections send through one NIC. It takes no lock.
type NIC struct {
	senders atomic.Int32
	acked   atomic.Uint64
}

// AddSenders changes the number of connections that have bulk data in flight.
func (n *NIC) AddSenders(delta int) { n.senders.Add(int32(delta)) }

// Senders returns that number.
func (n *NIC) Senders() int { return int(n.senders.Load()) }

// AddAcked counts bytes that one of them has delivered, and returns the result of Acked.
func (n *NIC) AddAcked(bytes uint64) uint64 { return n.acked.Add(bytes) }

// Acked returns the bytes that all of them have delivered.
func (n *NIC) Acked() uint64 { return n.acked.Load() }

// nics has a NIC for each local address that a connection uses.
type nics struct {
	mu        sync.Mutex
	byAddress map[string]weak.Pointer[NIC]
}

// NIC returns the NIC that has a local address, which is without a port.
func (h *Host) NIC(address string) *NIC {
	t := &h.nics
	t.mu.Lock()
	defer t.mu.Unlock()
	if nic := t.byAddress[address].Value(); nic != nil {
		return nic
	}
	if t.byAddress == nil {
		t.byAddress = make(map[string]weak.Pointer[NIC])
	}
	maps.DeleteFunc(t.byAddress, func(_ string, nic weak.Pointer[NIC]) bool { return nic.Value() == nil })
	nic := new(NIC)
	t.byAddress[address] = weak.Make(nic)
	return nic
}
