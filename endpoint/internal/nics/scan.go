package nics

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rail/paths"
)

const (
	// scanDelay lets a burst of kernel notifications pass, so that it costs one scan.
	scanDelay = 50 * time.Millisecond
	// retryDelay is the pause before a failed listen is retried. A new IPv6 address, for one, cannot be bound until duplicate address
	// detection has finished.
	retryDelay = time.Second
)

// Notify is Rescan for a report of the devices actor.
func (t *Tracker) Notify(notice *rail.CardsChanged) {
	t.notice.Store(notice)
	t.awaitGIDs()
	t.Rescan()
}

// Rescan schedules a scan of the host, because its NICs may have changed. It does not block.
func (t *Tracker) Rescan() {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.closed:
		release(t.waiters)
		t.waiters = nil
	case t.scanning:
		t.dirty = true
	default:
		t.scanning = true
		t.cfg.Go(t.scanLoop)
	}
}

// scanLoop scans until a scan has run without another change being reported.
func (t *Tracker) scanLoop() {
	for again := true; again; {
		select {
		case <-time.After(scanDelay):
		case <-t.ctx.Done():
		}
		t.mu.Lock()
		closed, waiters := t.closed, t.waiters
		t.dirty, t.waiters = false, nil
		t.mu.Unlock()
		if !closed {
			t.scan()
		}
		release(waiters)
		t.mu.Lock()
		again = t.dirty && !t.closed || len(t.waiters) > 0
		t.scanning = again
		t.mu.Unlock()
	}
}

func release(waiters []chan struct{}) {
	for _, c := range waiters {
		close(c)
	}
}

// scan brings the listeners in line with the host, and publishes the result.
func (t *Tracker) scan() {
	host, err := t.listHost()
	if err != nil {
		t.cfg.Log.Warn("cannot list NICs; retrying", zap.Error(err))
		t.scheduleScan(retryDelay)
		return
	}
	s := selectAddresses(t.cfg.Bindings, host, t.name, t.Snapshot().selection.numbered)
	t.addAdopted(s)
	moved := t.releaseMoved()
	pollPorts := t.followPorts(s)
	states := make([]*presence, len(t.devices))
	for i, d := range t.devices {
		states[i], d.want = &d.presence, cmp.Or(s.find(d.requested), d.want)
	}
	diff := compare(t.cfg.Now(), t.cfg.RemoveAfter, states, hostView{wanted: s.bindings(), lacks: host.Lacks})
	events, returned := t.apply(diff)
	devicesChanged, next := len(moved)+len(diff.expired) > 0, diff.nextExpiry
	if pollPorts && (next == 0 || next > retryDelay) {
		next = retryDelay
	}
	var unbound []rail.Event
	for _, b := range diff.open {
		d, err := t.add(host, s.find(b))
		if err != nil {
			next, unbound = retryDelay, append(unbound, unboundWarning(b, err))
			continue
		}
		devicesChanged, events = true, append(events, rail.Event{Kind: rail.DeviceJoined, Local: d.bound.Address})
	}
	before := t.Snapshot()
	serial := before.Serial
	if devicesChanged {
		serial++
	}
	t.publish(s, serial, unbound)
	t.bypassDeadRoutes()
	t.watchRoutes()
	t.announceChanges(before, slices.Concat(moved, events))
	if t.routesChanged.Swap(false) || !t.Snapshot().equivalent(before) {
		t.destinations.clear()
		t.cfg.Changed(returned)
	}
	t.scheduleScan(next)
}

// apply carries out the changes to existing devices. It returns their events, and the addresses of the devices that are back.
func (t *Tracker) apply(diff changes) (events []rail.Event, returned []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, i := range diff.lost {
		d := t.devices[i]
		d.unpin() // the NIC may come back with another interface index
		if !d.want.optional() {
			events = append(events, rail.Event{Kind: rail.DeviceWarning, Local: d.bound.Address, Cause: d.missing})
		}
	}
	for _, i := range diff.returned {
		returned = append(returned, t.devices[i].bound.Address)
		events = append(events, rail.Event{Kind: rail.DeviceJoined, Local: t.devices[i].bound.Address})
	}
	var kept []*device
	for i, d := range t.devices {
		if !slices.Contains(diff.expired, i) {
			kept = append(kept, d)
			continue
		}
		d.close()
		events = append(events, rail.Event{Kind: rail.DeviceGone, Local: d.bound.Address,
			Cause: fmt.Errorf("%w for %s: %w", paths.ErrNICGone, t.cfg.RemoveAfter, d.missing)})
	}
	t.devices = kept
	return events, returned
}

// add opens and serves a new device.
func (t *Tracker) add(host rail.Host, w *want) (*device, error) {
	d, err := t.listen(host, w)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		d.close()
		return nil, net.ErrClosed
	}
	t.devices = append(t.devices, d)
	t.serve(d.listener, d.advertised.GetAddress())
	return d, nil
}

// announceChanges announces a scan's events, and those of the current warnings that have not been announced before.
func (t *Tracker) announceChanges(before *Snapshot, events []rail.Event) {
	known := make(map[string]bool)
	for _, e := range slices.Concat(before.Warnings(), events) {
		known[e.String()] = true
	}
	for _, w := range t.Snapshot().Warnings() {
		if !known[w.String()] {
			events = append(events, w)
		}
	}
	for _, e := range events {
		t.Announce(e)
	}
}

// scheduleScan replaces the scheduled scan with one after the delay. A delay of 0 only cancels it.
func (t *Tracker) scheduleScan(delay time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Stop()
	}
	if delay > 0 && !t.closed {
		t.timer = time.AfterFunc(delay, t.Rescan)
	}
}
