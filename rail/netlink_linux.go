package rail

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// updateBuffer is the length of each queue of netlink updates. The kernel buffers more, and reports an error if it drops any.
const updateBuffer = 64

// errNetlinkEnded is the cause if a subscription closes without an error.
var errNetlinkEnded = errors.New("rail: netlink subscription closed")

// hostLinks is the default LinkSource. It subscribes to netlink's link and address updates.
func hostLinks(ctx context.Context, report func(LinkState)) error {
	w := &linkWatch{report: report, links: make(map[int]LinkState), done: make(chan struct{})}
	end := sync.OnceFunc(func() { close(w.done) })
	defer end()
	defer context.AfterFunc(ctx, end)()
	links, addresses := make(chan netlink.LinkUpdate, updateBuffer), make(chan netlink.AddrUpdate, updateBuffer)
	err := netlink.LinkSubscribeWithOptions(links, w.done, netlink.LinkSubscribeOptions{ListExisting: true, ErrorCallback: w.failed})
	if err != nil {
		return fmt.Errorf("rail: subscribing to netlink link updates: %w", err)
	}
	defer func() { // drain the channel, or the library's goroutine may block on it forever
		end()
		for range links {
		}
	}()
	if err := netlink.AddrSubscribeWithOptions(addresses, w.done, netlink.AddrSubscribeOptions{ErrorCallback: w.failed}); err != nil {
		return fmt.Errorf("rail: subscribing to netlink address updates: %w", err)
	}
	defer func() {
		end()
		for range addresses {
		}
	}()
	for w.next(links, addresses) {
	}
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("rail: monitoring NICs: %w", w.cause())
}

// linkWatch is one subscription.
type linkWatch struct {
	report func(LinkState)
	links  map[int]LinkState // by interface index; used only by next
	done   chan struct{}

	mu   sync.Mutex
	last error // guarded by mu
}

// failed records an error. The library calls it before it closes the channel.
func (w *linkWatch) failed(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = err
}

func (w *linkWatch) cause() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last == nil {
		return errNetlinkEnded
	}
	return w.last
}

// next waits for one update and reports it. It returns false when a subscription has ended.
func (w *linkWatch) next(links <-chan netlink.LinkUpdate, addresses <-chan netlink.AddrUpdate) bool {
	const running = unix.IFF_UP | unix.IFF_RUNNING
	select {
	case u, ok := <-links:
		if !ok {
			return false
		}
		gone := u.Header.Type == unix.RTM_DELLINK
		state := LinkState{Device: u.Attrs().Name, Up: !gone && u.IfInfomsg.Flags&running == running, Gone: gone}
		index := int(u.Index)
		old, known := w.links[index]
		w.links[index] = state
		if gone {
			delete(w.links, index)
		}
		if known && old.Device != state.Device { // renamed
			w.report(LinkState{Device: old.Device, Gone: true})
		}
		w.report(state)
	case u, ok := <-addresses:
		if !ok {
			return false
		}
		if state, known := w.links[u.LinkIndex]; known { // otherwise its link update is still to come
			w.report(state)
		}
	}
	return true
}
