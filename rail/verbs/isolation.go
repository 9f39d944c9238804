//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"maps"
	"time"
)

// After a session's second failed bind on a port, its pooled buffers are copied for a while, because each failure costs a reconnect. The
// pause doubles with every further one.
const (
	minBindPause = time.Minute
	maxBindPause = 16 * time.Minute
)

// isolation records that one session cannot use a port's shared domain, because a bind has failed, the peer reads read-only memory, or
// a wrapped connection needs one key for more than a window covers. In its private domain only subregions need windows. Other sessions are
// not affected.
type isolation struct {
	nextPause time.Duration
	bindsFrom time.Time
}

// privateName returns the name of a session's private domain on the same port.
func (d *domain) privateName(session sessionDone) domainName {
	return domainName{d.name.port, d.name.strictOrdering, session}
}

// isolate gives a session's later connections on a port a private domain.
func (all *domains) isolate(name domainName, bindFailed bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.isolated == nil {
		all.isolated = make(map[domainName]isolation)
	}
	i := all.isolated[name]
	if bindFailed {
		i = isolation{bindsFrom: time.Now().Add(i.nextPause), nextPause: min(max(2*i.nextPause, minBindPause), maxBindPause)}
	}
	all.isolated[name] = i
}

// isolationOf returns a session's record, if it has one. It drops those of sessions that have ended.
func (all *domains) isolationOf(name domainName) (i isolation, isolated bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.isolated, func(name domainName, _ isolation) bool { return isClosed(name.session) })
	i, isolated = all.isolated[name]
	return i, isolated
}
