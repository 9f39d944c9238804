package outbound

import (
	"slices"
	"sync"
)

// This file lets the host find the calls and watches of one session, without looking at those of any other.

// The bits of Receipt.state. Each is set once. Whoever sets the second of the first two lists the receipt at its outbox.
const (
	receiptSigned uint32 = 1 << iota
	receiptHeld
	receiptReleased
)

// heldReceipts lists the receipts that an outbox has signed, and that are held. It is safe for concurrent use, and its lock is the last.
type heldReceipts struct {
	mu     sync.Mutex
	newest *Receipt
}

// holding is the part of a Receipt that heldReceipts.mu guards, once the receipt is signed and held.
type holding struct {
	holder       any
	newer, older *Receipt
}

// Hold makes Holders return holder for the outbox that signs the receipt, or has signed it, until Release. It must not be repeated.
func (r *Receipt) Hold(holder any) {
	r.holder = holder
	if r.state.Or(receiptHeld) == receiptSigned {
		r.Outbox().held.add(r)
	}
}

// Release undoes Hold. It may be repeated.
func (r *Receipt) Release() {
	if r.state.Or(receiptReleased) == receiptSigned|receiptHeld {
		r.Outbox().held.remove(r)
	}
}

// Holders returns the holders of one type whose receipts the outbox has signed, oldest first. It needs no lock of the outbox.
func Holders[T any](o *Outbox) (list []T) {
	h := &o.held
	h.mu.Lock()
	defer h.mu.Unlock()
	for r := h.newest; r != nil; r = r.older {
		if holder, ok := r.holder.(T); ok {
			list = append(list, holder)
		}
	}
	slices.Reverse(list)
	return list
}

func (h *heldReceipts) add(r *Receipt) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r.state.Load()&receiptReleased != 0 { // its remove has come first, or will find nothing
		return
	}
	if r.older = h.newest; r.older != nil {
		r.older.newer = r
	}
	h.newest = r
}

func (h *heldReceipts) remove(r *Receipt) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case r.newer != nil:
		r.newer.older = r.older
	case h.newest == r:
		h.newest = r.older
	}
	if r.older != nil {
		r.older.newer = r.newer
	}
	r.newer, r.older = nil, nil
}
