package group

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Errors of this package. Test for them with errors.Is.
var (
	// ErrInvalid means that an argument is not valid. The text names it.
	ErrInvalid = errors.New("group: invalid argument")
	// ErrStopped means that the group has ended. It comes with the reason, unless that was [Group.Stop].
	ErrStopped = errors.New("group: stopped")
	// ErrNotLive means that a member was not called, because it is not [Live].
	ErrNotLive = errors.New("member is not live")
	// ErrExited means that a member's actor has stopped without a panic, and the group had not asked for that.
	ErrExited = errors.New("member has exited")
	// ErrSilent means that a broadcast did not wait for a node that had stopped answering. It comes with rma.ErrOutcomeUnknown.
	ErrSilent = errors.New("member's node does not answer")
	// ErrTooFew means that too few members were live, or have succeeded.
	ErrTooFew = errors.New("too few members")
)

// Errors has the error of each member that failed, by rank. Get it with errors.As. errors.Is matches what any of them matches.
type Errors map[int]error

// Error describes the first three.
func (e Errors) Error() string {
	var parts []string
	for _, rank := range slices.Sorted(maps.Keys(e))[:min(len(e), 3)] {
		parts = append(parts, fmt.Sprintf("rank %d: %v", rank, e[rank]))
	}
	if len(e) > len(parts) {
		parts = append(parts, fmt.Sprintf("and %d more", len(e)-len(parts)))
	}
	return strings.Join(parts, "; ")
}

// Unwrap returns the errors in order of rank.
func (e Errors) Unwrap() (list []error) {
	for _, rank := range slices.Sorted(maps.Keys(e)) {
		list = append(list, e[rank])
	}
	return list
}

// tally counts the results of a call to several members. A quorum of 0 waits for all of them.
type tally struct {
	quorum, succeeded int
	failed            Errors
	vacancyFails      bool
}

var errQuorum = fmt.Errorf("%w: the quorum must be at least 1", ErrInvalid)

func (t *tally) add(rank int, err error) {
	if err != nil {
		t.failed[rank] = err
	} else {
		t.succeeded++
	}
}

// decided reports whether the members that are still pending cannot change the verdict.
func (t *tally) decided(pending int) bool {
	return pending == 0 || t.quorum > 0 && (t.succeeded >= t.quorum || t.succeeded+pending < t.quorum)
}

func (t *tally) verdict() error {
	switch {
	case t.succeeded < t.quorum && len(t.failed) > 0:
		return fmt.Errorf("%w: %d of the %d needed: %w", ErrTooFew, t.succeeded, t.quorum, t.failed)
	case t.succeeded < t.quorum:
		return fmt.Errorf("%w: %d of the %d needed", ErrTooFew, t.succeeded, t.quorum)
	case t.quorum == 0 && len(t.failed) > 0:
		return t.failed
	}
	return nil
}
