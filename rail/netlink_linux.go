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

// listAttempts is how often the NICs are listed if changes keep interrupting the kernel's dump.
const listAttempts = 10

// errNetlinkEnded is the cause if a subscription closes without an error.
var errNetlinkEnded = errors.New("rail: netlink subscription closed")

// hostLinks is the default LinkSource. It subscribes to netlink's link and address updates.
func hostLinks(ctx context.Context, report func(LinkState)) error {
	w := &linkWatch{report: report, links: make(map[int]LinkState), done: make(chan struct{})}
	end := sync.OnceFunc(func() { close(w.done) })
	defer end()
	defer context.AfterFunc(ctx, end)()
	links, addresses := make(chan netlink.LinkUpdate, updateBuffer), make(chan netlink.AddrUpdate, updateBuffer)
	err := netlink.LinkSubscribeWithOptions(links, w.done, netlink.LinkSubscribeOptions{ErrorCallback: w.failed})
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
	if err := w.reportExisting(); err != nil {
		return err
	}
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
	links  map[int]LinkState // by interface index; used only by update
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

// reportExisting reports every NIC. It runs after subscribing, so that no change is missed. The library's ListExisting option cannot
// do this: it addresses its request to the subscribed multicast group, which needs CAP_NET_ADMIN.
func (w *linkWatch) reportExisting() error {
	list, err := netlink.LinkList()
	for attempt := 1; attempt < listAttempts && errors.Is(err, netlink.ErrDumpInterrupted); attempt++ {
		list, err = netlink.LinkList()
	}
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // a NIC missing from a partial list is reported by its next update
		return fmt.Errorf("rail: listing NICs: %w", err)
	}
	for _, link := range list {
		w.update(link.Attrs(), false)
	}
	return nil
}

// update records and reports the state of one NIC.
func (w *linkWatch) update(link *netlink.LinkAttrs, gone bool) {
	const running = unix.IFF_UP | unix.IFF_RUNNING
	state := LinkState{Device: link.Name, Up: !gone && link.RawFlags&running == running, Gone: gone}
	old, known := w.links[link.Index]
	w.links[link.Index] = state
	if gone {
		delete(w.links, link.Index)
	}
	if known && old.Device != state.Device { // renamed
		w.report(LinkState{Device: old.Device, Gone: true})
	}
	w.report(state)
}

// next waits for one update and reports it. It returns false when a subscription has ended.
func (w *linkWatch) next(links <-chan netlink.LinkUpdate, addresses <-chan netlink.AddrUpdate) bool {
	select {
	case u, ok := <-links:
		if !ok {
			return false
		}
		w.update(u.Attrs(), u.Header.Type == unix.RTM_DELLINK)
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
