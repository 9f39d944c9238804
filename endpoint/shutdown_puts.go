package endpoint

import (
	"railyard/internal/base/shutdown"
)

// RefuseLatePuts implements hostapi.Manager.
func (v managerView) RefuseLatePuts() (delivering bool) {
	for _, e := range v.m.all() {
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
	case phase.Reached(shutdown.StoppingActors): // only a governor enters that phase
		return s.RefuseNotifications(e.m.cfg.governor().OutlastsActors)
	}
	return false
}
