//go:build linux && amd64 && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"sync"

	"railyard/rma"
)

// A subregion (rma.Region.Sub), such as a buffer from a pool, is exposed by a window on its parent's registration, and pins nothing. Its
// address is therefore not fresh: the next subregion in that place has the same one. A late write is kept out by the key instead, which a
// connection never uses for two subregions.

const (
	// keyTags is how many keys one window index has. A bind chooses the low byte of the key.
	keyTags = 256
	// A connection is replaced once it has parked maxParked windows, after about a million subregions, or has seen maxIndices.
	maxParked  = 4096
	maxIndices = 1 << 18
	// softRoCEVendor is the vendor ID of Linux's rxe driver.
	softRoCEVendor = 0xffffff
)

var errKeysUsed = errors.New("verbs: reconnecting, because this connection has used up its keys for pooled buffers")

func isSubregion(r *rma.Region) bool { return r.Parent() != r }

// refuseSubregion returns why a subregion has to be copied on this connection, or nil.
func (c *Conn) refuseSubregion(r *rma.Region) error {
	switch {
	case !c.domain.shared:
		return fmt.Errorf("verbs: a pooled buffer needs a memory window: %w", errors.ErrUnsupported)
	case c.domain.card.softRoCE: // its responder holds only the registration while it copies a packet (check_rkey in rxe_resp.c)
		return fmt.Errorf("verbs: on Soft-RoCE, closing a window does not wait for a write in progress: %w", errors.ErrUnsupported)
	case r.Len() > maxWindow:
		return errWindowSize
	}
	return nil
}

// subregionKeys makes windows whose keys one connection has not given to any subregion.
type subregionKeys struct {
	mu sync.Mutex
	// used counts, for each window index, the tags from 0 up that must not be bound again.
	used map[uint32]uint32
	// parked are windows whose tags are all used. They stay allocated, so that the driver hands out other indices.
	parked []window
}

func (k *subregionKeys) newWindow(card *Card) (window, error) {
	for {
		w, err := card.newWindow()
		if err != nil {
			return w, err
		}
		switch ok, err := k.assign(&w); {
		case err != nil:
			return window{}, errors.Join(err, w.close())
		case ok:
			return w, nil
		}
	}
}

// assign gives a window an unused key. If it reports false, it has parked the window instead.
func (k *subregionKeys) assign(w *window) (bool, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.parked) >= maxParked || len(k.used) >= maxIndices {
		return false, errKeysUsed
	}
	if k.used == nil {
		k.used = make(map[uint32]uint32)
	}
	index := w.key / keyTags
	tag := k.used[index]
	if tag == (w.key-1)%keyTags { // the tag that it was allocated with, which a bind has to change
		tag++
	}
	if tag >= keyTags {
		k.parked = append(k.parked, *w)
		return false, nil
	}
	k.used[index], w.key = tag+1, index*keyTags+tag
	return true, nil
}

// close frees the parked windows. The connection has ended, and opens no more.
func (k *subregionKeys) close() {
	for _, w := range k.parked {
		_ = w.close() // closing the device frees it otherwise
	}
	k.used, k.parked = nil, nil
}
