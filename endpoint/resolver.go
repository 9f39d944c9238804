package endpoint

import (
	"context"
	"errors"
	"time"
)

// resolve works off the backlog: each message goes to an endpoint, or is reported as undelivered.
func (r *Route) resolve() {
	for pause := time.Duration(0); r.unresolved(); {
		time.Sleep(pause)
		e, attempt, err := r.connectBacklog()
		if err != nil {
			r.giveUp(attempt, err) // later messages have not had an attempt
			if pause = 0; !errors.Is(err, ErrOwnAddress) {
				pause = 8 * lobbyPoll
			}
			continue
		}
		r.m.lobby.handOver(e)
		pause = min(pause+lobbyPoll/2, 8*lobbyPoll) // any that remain wait for another address to be identified
	}
}

// unresolved reports whether the route has a backlog. If not, its resolver must end.
func (r *Route) unresolved() bool {
	r.m.lobby.mu.Lock()
	defer r.m.lobby.mu.Unlock()
	if r.resolving = len(r.backlog.messages) > 0; !r.resolving {
		if r.used = r.m.now(); r.node == r.m.address { // the name may move to another node
			r.node = ""
		}
	}
	return r.resolving
}

// awaitHandOver waits until e has the messages that are in the route's backlog now, or ctx ends.
func (r *Route) awaitHandOver(ctx context.Context, e *Endpoint) {
	m := r.m
	m.lobby.mu.Lock()
	until, waiting := m.lobby.serial, len(r.backlog.messages) > 0
	m.lobby.mu.Unlock()
	if waiting {
		m.lobby.handOver(e)
		m.lobby.wait(ctx, func() bool { return len(r.backlog.messages) == 0 || r.backlog.messages[0].serial > until })
	}
}

// beginAttempt numbers a connection attempt, and returns the node that last answered at the address, if any.
func (r *Route) beginAttempt() (attempt uint64, node string) {
	r.m.lobby.mu.Lock()
	defer r.m.lobby.mu.Unlock()
	return r.m.lobby.next(), r.node
}

// identified records which node answers at the address.
func (r *Route) identified(node string) {
	r.m.lobby.mu.Lock()
	defer r.m.lobby.mu.Unlock()
	r.node = node
	r.m.lobby.version.Add(1)
}

// attemptFailed records that no node answered an attempt of the route's resolver.
func (r *Route) attemptFailed(attempt uint64) {
	r.m.lobby.mu.Lock()
	defer r.m.lobby.mu.Unlock()
	r.failed = attempt
}
