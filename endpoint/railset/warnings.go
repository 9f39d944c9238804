package railset

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"railyard/rail/paths"
)

// ErrSharedNIC is wrapped by the cause of a warning about rails that depend on the same NIC. Users know it as endpoint.ErrSharedNIC.
var ErrSharedNIC = errors.New("rails share a NIC")

const (
	// maxWarnings bounds the warnings about one peer, and the memory for them.
	maxWarnings = 512
	// assessDelay leaves time for a pinned dial to fail and for its fallback to come up, before the paths are assessed.
	assessDelay = 2500 * time.Millisecond
)

// warnings remembers which warnings were given, and when the paths are next assessed.
type warnings struct {
	given map[string]bool
	due   alarm
}

// isNew reports whether a warning should be given, and remembers it.
func (w *warnings) isNew(key string) bool {
	if w.given[key] || len(w.given) >= maxWarnings {
		return false
	}
	if w.given == nil {
		w.given = make(map[string]bool)
	}
	w.given[key] = true
	return true
}

func (w *warnings) schedule(now time.Duration) { w.due.advance(now + assessDelay) }

func (w *warnings) expire(now time.Duration) bool { return w.due.expire(now) }

func (s *Set) warn(summary string, at paths.Pair, cause error) {
	if s.warnings.isNew(at.Local + ">" + at.Remote + cause.Error()) {
		s.emit(Warn{summary, at, cause})
	}
}

// scheduleWarnings has the paths assessed soon. Without routes, as on loopback, there is nothing to assess.
func (s *Set) scheduleWarnings() {
	if t := s.reports.topology; t != nil && t.Local.Routes != nil {
		s.warnings.schedule(s.now)
	}
}

// warnOfUnnamedNICs warns if data leaves by a NIC that the configuration does not name. That happens if no named NIC has a route,
// or with ECMP.
func (s *Set) warnOfUnnamedNICs() {
	for _, p := range s.pathsOf(s.inService) {
		switch nics := s.Topology().UnnamedEgress(p); {
		case len(nics) == 0 || !s.cfg.NamesNICs:
		case s.Topology().Local.Routes[p.Pair].Multipath:
			s.warn("data leaves by a NIC that is not named", p.Pair,
				fmt.Errorf("the kernel spreads the data to %s over %q, not all of which are active in Config.Rails; "+
					"give the others' next hops a route with a higher metric", s.cfg.Peer, nics))
		default:
			s.warn("data leaves by a NIC that is not named", p.Pair,
				fmt.Errorf("no NIC in Config.Rails has the route to %s, so data leaves by %q; name it as contact-only to forbid that",
					s.cfg.Peer, nics[0]))
		}
	}
}

// warnOfSharedNICs warns if host settings keep the rails from being as independent as the NICs allow.
func (s *Set) warnOfSharedNICs() {
	t := s.Topology()
	have, possible := t.Independent(s.PathsUp()), min(len(t.Local.NICs()), len(t.Remote.NICs()))
	dialing := slices.ContainsFunc(s.rails.list, func(r *Rail) bool { return s.view.opener && s.pathState(r) == paths.Dialing })
	if have == 0 || have >= possible || t.SameHost || dialing { // the end of that dial has the paths assessed again
		return
	}
	fixes := t.Fixes(s.pathsOf(func(r *Rail) bool { return r.history.everUp })) // a cut cable is no fault of the settings
	advice := ""
	if len(fixes.Local) > 0 {
		advice += "; on this host run: " + strings.Join(fixes.Local, " && ")
	}
	if len(fixes.Remote) > 0 {
		advice += "; on the peer run: " + strings.Join(fixes.Remote, " && ")
	}
	if advice != "" {
		s.warn("fewer independent paths than NICs", paths.Pair{},
			fmt.Errorf("%w: %d of %d possible paths to %s are independent%s", ErrSharedNIC, have, possible, s.cfg.Peer, advice))
	}
}
