package nodeapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"railyard/snapshot"
)

// Outcome is how a call has ended for its caller.
type Outcome int

// The outcomes, as in snapshot.Outcomes.
const (
	Answered Outcome = iota
	AnsweredWithError
	NotRun
	Unknown
	Canceled
)

// Callers choose the names of kinds, so their number and length are bounded. All others count as otherKinds.
const (
	maxKinds      = 64
	maxKindLength = 128
	otherKinds    = "(other)"
)

// Outcomes counts a node's calls. It is safe for concurrent use.
type Outcomes struct {
	Failed FailedCalls

	plain tally
	// kinds is replaced under mu, and never changed.
	kinds atomic.Pointer[map[string]*tally]
	mu    sync.Mutex
	other tally
}

type tally [Canceled + 1]atomic.Uint64

// Count records a call to a PID. It leaves Failed to its caller.
func (o *Outcomes) Count(outcome Outcome) { o.plain[outcome].Add(1) }

// CountGrain records a call to a grain, with all its attempts.
func (o *Outcomes) CountGrain(kind string, outcome Outcome, err error) {
	o.of(kind)[outcome].Add(1)
	if outcome == NotRun || outcome == Unknown {
		o.Failed.Add(err)
	}
}

func (o *Outcomes) known() map[string]*tally {
	if kinds := o.kinds.Load(); kinds != nil {
		return *kinds
	}
	return nil
}

func (o *Outcomes) of(kind string) *tally {
	if t := o.known()[kind]; t != nil {
		return t
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	known := o.known()
	if t := known[kind]; t != nil {
		return t
	}
	if len(known) == maxKinds || kind == "" || len(kind) > maxKindLength {
		return &o.other
	}
	next := map[string]*tally{strings.Clone(kind): new(tally)}
	maps.Copy(next, known)
	o.kinds.Store(&next)
	return next[kind]
}

// Report returns the counts that are not all zero, in the order of their kinds.
func (o *Outcomes) Report() (list []snapshot.Outcomes) {
	add := func(kind string, t *tally) {
		row := snapshot.Outcomes{
			Kind: kind, Answered: t[Answered].Load(), Errors: t[AnsweredWithError].Load(),
			NotRun: t[NotRun].Load(), Unknown: t[Unknown].Load(), Canceled: t[Canceled].Load(),
		}
		if row != (snapshot.Outcomes{Kind: kind}) {
			list = append(list, row)
		}
	}
	add("", &o.plain)
	add(otherKinds, &o.other)
	for kind, t := range o.known() {
		add(kind, t)
	}
	slices.SortFunc(list, func(a, b snapshot.Outcomes) int { return cmp.Compare(a.Kind, b.Kind) })
	return list
}

// IsAttempt reports whether a context is from [Attempt]. Its call is not counted, because its caller counts the result.
func IsAttempt(ctx context.Context) bool {
	_, is := ctx.(*attempt)
	return is
}
