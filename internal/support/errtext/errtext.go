// Package errtext checks that an error's text has the shape that package cause describes.
package errtext

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	address   = regexp.MustCompile(`[\w.\]-]+:\d+\b`)
	separator = regexp.MustCompile(`: |; | \(|\)`)
	operation = regexp.MustCompile(`^(call|send to|put to|get from|flush to|connect to|spawn .* at) \S+: `)
)

// plumbing lists the clauses that come from inner layers, and tell a user nothing.
var plumbing = []string{
	"rma", "future", "supervision", "endpoint", "rail", "tcp", "actors",
	"the peer is unreachable", "limit reached", "flow-control window is full",
}

// Cause returns what is wrong with any error's text, or nil: it names no address twice, repeats no clause, and shows no plumbing.
// An actor's answer is the application's own text, and is left out.
func Cause(text string) error {
	if text == "future: dead letter" || text == "future: timeout" { // protoactor's own errors, which programs compare with ==
		return nil
	}
	own, _, _ := strings.Cut(text, "the actor answered: ")
	seen := make(map[string]bool)
	for _, a := range address.FindAllString(own, -1) {
		if seen[a] {
			return fmt.Errorf("the error names %s twice: %s", a, text)
		}
		seen[a] = true
	}
	clear(seen)
	for _, clause := range separator.Split(own, -1) {
		if seen[clause] || slices.Contains(plumbing, clause) {
			return fmt.Errorf("the error has a needless %q: %s", clause, text)
		}
		seen[clause] = clause != ""
	}
	return nil
}

// Result is Cause for the result of a public function, which must also begin with its operation and peer. err may be nil.
func Result(err error) error {
	if err == nil {
		return nil
	}
	if !operation.MatchString(err.Error()) {
		return fmt.Errorf("the error does not begin with its operation and peer: %w", err)
	}
	return Cause(err.Error())
}
