package endpoint

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"railyard/internal/base/cause"
)

// unfinishedError is the result of a step that an endpoint's shutdown has given up.
type unfinishedError struct {
	format  string // with one %s, for the peer
	address string
	err     error
}

func (e *unfinishedError) Error() string { return e.about(e.address) }
func (e *unfinishedError) Unwrap() error { return e.err }

func (e *unfinishedError) about(peers string) string {
	return fmt.Sprintf(e.format, peers) + ": " + cause.Ended(e.err, nil).Error()
}

// maxNamedPeers is how many peers with the same failure an error names.
const maxNamedPeers = 3

// joinUnfinished joins the endpoints' results, and gives each cause once.
func joinUnfinished(results []error) error {
	groups := make(map[string][]*unfinishedError)
	var failures []error
	for _, err := range results {
		if e, ok := err.(*unfinishedError); ok { //nolint:errorlint // a wrapped one has more to say
			groups[e.about("")] = append(groups[e.about("")], e)
		} else {
			failures = append(failures, err)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(groups)) {
		failures = append(failures, merge(groups[text]))
	}
	return join(failures...)
}

func merge(group []*unfinishedError) error {
	if len(group) == 1 {
		return group[0]
	}
	var addresses []string
	var all []error
	for _, e := range group {
		addresses = append(addresses, e.address)
		all = append(all, e)
	}
	slices.Sort(addresses)
	peers := strings.Join(addresses[:min(len(addresses), maxNamedPeers)], ", ")
	if more := len(addresses) - maxNamedPeers; more > 0 {
		peers += fmt.Sprintf(" and %d more", more)
	}
	return cause.New(group[0].about(peers), errors.Join(all...))
}
