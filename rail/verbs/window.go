//go:build linux && amd64 && !noverbs

package verbs

import (
	"errors"
	"fmt"
)

// maxWindow is the most that mlx5 binds (set_bind_wr in rdma-core). No query reports such a limit, so it is assumed for every device.
const maxWindow = 2 << 30

var errWindowSize = fmt.Errorf("a memory window covers at most 2 GiB: %w", errors.ErrUnsupported)

// window is a type 2 memory window: a remote key that is valid only on the queue pair that bound it. It pins nothing.
type window struct {
	card   *Card
	handle uintptr
	key    uint32 // once it is bound
}

// probeWindows reports whether type 2B windows can be used. bnxt_re announces them, but its provider implements none.
func (c *Card) probeWindows() bool {
	if !c.windows {
		return false
	}
	w, err := c.newWindow()
	if err == nil {
		_ = w.close() // closing the device frees it otherwise
	}
	return !errors.Is(err, errors.ErrUnsupported)
}

func (c *Card) newWindow() (window, error) {
	handle, err := pointer("ibv_alloc_mw", c.allocWindow, c.domain, windowType2)
	if err != nil {
		return window{}, err
	}
	const tag = 0xff // the part of the key that a bind chooses
	key := word32(handle, windowRemoteKey)
	return window{card: c, handle: handle, key: key&^tag | (key+1)&tag}, nil
}

func (w window) close() error { return control("ibv_dealloc_mw", w.card.freeWindow, w.handle) }

// bind posts a request that opens the window on a part of m.
func (q *Queue) bind(w window, m *Memory, part []byte, access Access) error {
	q.send = sendRequest{op: opBindWindow, flags: sendSignaled,
		bind: bindRequest{window: w.handle, key: w.key, memory: m.handle,
			address: m.addressOf(part), length: uint64(len(part)), access: access}}
	return q.postSend("ibv_post_send (bind)")
}
