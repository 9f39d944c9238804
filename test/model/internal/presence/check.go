package presence

import "fmt"

// Longest is the length of the longest sequences. Each further event takes 18 times as long.
const Longest = 6

// Check runs the fixed examples, and then every sequence of a length.
func Check(length int) (sequences int, err error) {
	all := []func() error{checkSessions, checkRemovals, checkAddresses, checkEviction, checkFollowing, checkFollowedCrowd}
	for _, examples := range all {
		if err := examples(); err != nil {
			return 0, err
		}
	}
	return explore(start(), length)
}

// explore checks every continuation of a run by that many events.
func explore(r run, more int) (sequences int, err error) {
	if more == 0 {
		return 1, r.judge()
	}
	for _, e := range events {
		next := r
		e.apply(&next)
		n, err := explore(next, more-1)
		if err != nil {
			return 0, fmt.Errorf("%s; %w", e.name, err)
		}
		sequences += n
	}
	return sequences, nil
}
