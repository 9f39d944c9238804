package actors

import (
	"errors"
	"maps"
	"slices"
	"time"

	"railyard/rma"
	"railyard/supervision"
)

// A lost peer is reported for lostFor, so that alerts outlive its endpoint. Each is a metric series, so only the latest maxLost are kept.
const (
	lostFor = time.Hour
	maxLost = 512
)

// lostPeers holds when each peer was lost, by address.
type lostPeers map[string]time.Time

// note records the end of an endpoint. A peer that shut down or restarted is not lost.
func (l *lostPeers) note(peer string, cause error) {
	if *l == nil {
		*l = make(lostPeers)
	}
	l.expire()
	delete(*l, peer)
	orderly := errors.Is(cause, supervision.ErrGoodbye) || errors.Is(cause, rma.ErrShutdown) || errors.Is(cause, rma.ErrPeerRestarted)
	if orderly {
		return
	}
	if len(*l) >= maxLost {
		delete(*l, slices.MinFunc(slices.Collect(maps.Keys(*l)), func(a, b string) int { return (*l)[a].Compare((*l)[b]) }))
	}
	(*l)[peer] = time.Now()
}

func (l *lostPeers) expire() {
	limit := time.Now().Add(-lostFor)
	maps.DeleteFunc(*l, func(_ string, at time.Time) bool { return at.Before(limit) })
}

func (l *lostPeers) recent() []string {
	l.expire()
	return slices.Sorted(maps.Keys(*l))
}
