//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"time"

	"railyard/rma"
)

// A subregion (rma.Region.Sub), such as a buffer from a pool, is exposed by a window on its parent's registration, and pins nothing. Its
// address is therefore not fresh: the next subregion in that place has the same one. A late write is kept out by the key instead, which a
// connection never uses for two subregions.

// A connection is replaced once it has parked maxParked windows, after about a million subregions, or has seen maxIndices.
const (
	maxParked  = 4096
	maxIndices = 1 << 18
)

var (
	errKeysUsed      = errors.New("verbs: reconnecting, because this connection has used up its keys for pooled buffers")
	errNeedsWindow   = fmt.Errorf("verbs: a pooled buffer needs a memory window: %w", errors.ErrUnsupported)
	errUnsafeWindows = fmt.Errorf("verbs: on Soft-RoCE, closing a window does not wait for a write in progress: %w", errors.ErrUnsupported)
)

func isSubregion(r *rma.Region) bool { return r.Parent() != r }

// refuseSubregion returns why a subregion has to be copied on this connection, or nil.
func (c *Conn) refuseSubregion() error {
	switch {
	case !c.domain.windows:
		return errNeedsWindow
	case c.domain.card.quirks.software:
		return errUnsafeWindows
	case !c.bindsFrom.IsZero() && time.Now().Before(c.bindsFrom):
		return errNoWindow
	}
	return nil
}

// subregionKeys gives windows keys that one connection has not used for any subregion.
//
// Owner: exposures.mu.
type subregionKeys struct {
	// used counts, for each window index, the tags from 0 up that must not be bound again.
	used map[uint32]uint32
	// parked are windows that stay allocated until the connection ends: those whose tags are all used, so that the driver hands out
	// other indices, and those that could not be freed.
	parked []*window
}

func (k *subregionKeys) exhausted() bool {
	return len(k.parked) >= maxParked || len(k.used) >= maxIndices
}

// assign gives a window an unused key. If it reports false, it has parked the window instead.
func (k *subregionKeys) assign(w *window) bool {
	if k.used == nil {
		k.used = make(map[uint32]uint32)
	}
	index := w.allocated / keyTags
	tag := k.used[index]
	if tag == w.allocated%keyTags {
		tag++
	}
	if tag >= keyTags {
		k.parked = append(k.parked, w)
		return false
	}
	k.used[index], w.key = tag+1, index*keyTags+tag
	return true
}

// close frees the parked windows, and reports whether it could. The connection has ended, and opens no more.
func (k *subregionKeys) close() bool {
	parked := k.parked
	k.used, k.parked = nil, nil
	for _, w := range parked {
		if w.free() != nil {
			return false
		}
	}
	return true
}
