package member

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
)

// diskHealth is the protocol's latest verdict on the disk. Owner: turn.
type diskHealth struct {
	polled time.Duration
	fault  string
	aside  bool
}

// reportDisk tells the protocol how the disk is doing.
func (m *Member) reportDisk() {
	now := m.now()
	if err := m.disk.broken.Load(); err != nil {
		m.cfg.Watch.Failed(*err)
	}
	var r replica.DiskReport
	delay, err := m.cfg.Watch.Poll(min(now-m.health.polled, m.cfg.Settings.Beat+lateAfter))
	if r.Delay = delay; err != nil {
		r.Err = err.Error()
	}
	r.SlowReads, m.health.polled = m.cfg.Watch.SlowReads(), now
	m.step(r)
}

// followDisk logs changes of the verdict, and withdraws from Raft while the member stands aside.
func (m *Member) followDisk(s *replica.Status) {
	h := &m.health
	switch {
	case s.DiskFault != "" && h.fault == "":
		m.cfg.Log.Error("the disk has failed", zap.String("reason", s.DiskFault))
	case s.DiskFault == "" && h.fault != "":
		m.cfg.Log.Info("the disk is in use again")
	}
	switch {
	case s.SteppedAside && !h.aside:
		m.cfg.Log.Warn("giving up the roles of primary and Raft leader until the disk works")
		roster := m.cfg.Council.Roster()
		m.cfg.Council.Suspend(slices.DeleteFunc(m.healthyPeers(), func(n replica.Name) bool { return !roster.Has(n) }))
	case !s.SteppedAside && h.aside:
		m.cfg.Council.Resume()
	}
	h.fault, h.aside = s.DiskFault, s.SteppedAside
}

func (m *Member) healthyPeers() (list []replica.Name) {
	for _, h := range m.core.Admitted() {
		if h.HealthyDisk() {
			list = append(list, h.Name)
		}
	}
	return list
}

// storeFailed handles an error that the store could not overcome by retrying. With a Watch the member stays up as one whose disk has
// failed, so that its clients keep their connections.
func (m *Member) storeFailed(err error) {
	if m.cfg.Watch == nil || errors.Is(err, store.ErrOrder) || errors.Is(err, store.ErrRange) {
		m.failed(err)
		return
	}
	err = fmt.Errorf("%w; this needs a restart of the node", err)
	m.disk.broken.CompareAndSwap(nil, &err)
}

// reserveSpace carries out Reserve effects, of which only the newest matters. Allocating terabytes takes too long for the write path.
func (m *Member) reserveSpace() {
	for {
		select {
		case size := <-m.reservations:
			in := replica.Reserved{Size: size}
			if err := m.cfg.Store.Reserve(int64(size)); err != nil {
				in.Err = err.Error()
			}
			if len(m.reservations) == 0 {
				m.tell(in)
			}
		case <-m.ctx.Done():
			return
		}
	}
}

// reserve replaces the request that waits for reserveSpace. Owner: turn.
func (m *Member) reserve(size uint64) {
	select {
	case <-m.reservations:
	default:
	}
	m.reservations <- size
}
