package endpoint

import (
	"railyard/internal/base/shutdown"
)

// RefuseLatePuts applies the shutdown's phase to the puts of all peers. It reports whether the notification of a put that came in time
// has yet to reach the host.
func (m *Manager) RefuseLatePuts() (delivering bool) {
	for _, e := range m.all() {
		e.inspect(func() { delivering = e.refuseLatePuts() || delivering })
	}
	return delivering
}

// refuseLatePuts has the session refuse the puts that the application cannot use in the present phase. It reports whether an earlier
// notification has yet to reach the host. Called with the lock held.
func (e *Endpoint) refuseLatePuts() (delivering bool) {
	switch s, phase := e.s, e.m.phase; {
	case phase.Reached(shutdown.Flushing):
		s.RefusePuts()
	case phase.Reached(shutdown.StoppingActors):
		return s.RefuseNotifications(e.m.cfg.Host.OutlastsActors)
	}
	return false
}
