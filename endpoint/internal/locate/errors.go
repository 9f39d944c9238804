package locate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"

	"railyard/endpoint/internal/errs"
	"railyard/internal/base/cause"
)

// ErrBadAddress matches an error of Find if the address is malformed, so that no later attempt can succeed.
var ErrBadAddress = errors.New(`a node's address has the form "host:port"`)

var errNoHandshake = errors.New("no Railyard handshake")

// ErrDeclined matches an error of Find if some address accepted the connection, and then closed it or sent no acceptable greeting.
var ErrDeclined = fmt.Errorf("%w", errNoHandshake)

// greetingError returns the error of an attempt that has connected, and then failed.
func greetingError(err error) error {
	if isTimeout(err) {
		return cause.New("the port accepts connections but does not greet as a rail does "+
			"(is it the admin port, another program, or a frozen process?)", errNoHandshake, err)
	}
	return cause.Mark(err, ErrDeclined)
}

// ErrAllRefused matches an error of Find or FindNode if every address actively refused the connection. That indicates that the node's
// process has exited, where a timeout could be the network's fault.
var ErrAllRefused = errors.New("nothing listens at any of the node's addresses")

// searchError holds the failure of each attempt of a race in which none succeeded.
type searchError struct {
	failures []error
	triedAll bool // false if the race was canceled before every attempt had started
}

// Error gives each cause and each address once. The caller names the address that was tried first, so only the other causes come with
// theirs. Any other address that has failed in several ways is listed with the attempt that got furthest.
func (s *searchError) Error() string {
	var causes, others []string
	var first string
	furthest := make(map[string]failureSummary)
	s.eachCause(func(f failureSummary, address string) {
		first = cmp.Or(first, address)
		if address == first || address == "" {
			causes = appendNew(causes, f.text)
			return
		}
		others = appendNew(others, address)
		if known, ok := furthest[address]; !ok || f.progress > known.progress {
			furthest[address] = f
		}
	})
	addresses := make(map[string][]string)
	for _, address := range others {
		if cause := furthest[address].text; cause != causes[0] {
			causes = appendNew(causes, cause)
			addresses[cause] = append(addresses[cause], address)
		}
	}
	if i := slices.Index(causes, noResponse); i > 0 && len(addresses[noResponse]) == 0 { // that address has responded to another attempt
		causes = slices.Delete(causes, i, i+1)
	}
	for i, cause := range causes {
		if at := addresses[cause]; len(at) > 0 {
			causes[i] += " at " + abridge(at, ", ")
		}
	}
	return abridge(causes, "; ")
}

// eachCause visits the failures of all attempts. The address is empty if the cause has its own details.
func (s *searchError) eachCause(visit func(f failureSummary, address string)) {
	for _, err := range s.failures {
		switch err := err.(type) { //nolint:errorlint // these are not wrapped, and errors.As would skip a level
		case *searchError:
			err.eachCause(visit)
		case *addressError:
			for _, failure := range err.failures {
				visit(summarize(failure), err.address)
			}
		default:
			visit(failureSummary{text: err.Error()}, "")
		}
	}
}

const (
	noResponse  = "no response"
	closedEarly = "connection closed before the handshake (is the peer starting, or behind a proxy?)"
)

func appendNew(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

// failureSummary is a dial's failure in a few words, and a rank of how far its attempt got.
type failureSummary struct {
	text     string
	progress int
}

// summarize ranks an unusual cause highest, since it says the most.
func summarize(err error) failureSummary {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return failureSummary{syscall.ECONNREFUSED.Error(), 3}
	case errors.Is(err, syscall.EHOSTUNREACH):
		return failureSummary{syscall.EHOSTUNREACH.Error(), 2}
	case errors.Is(err, syscall.ENETUNREACH):
		return failureSummary{syscall.ENETUNREACH.Error(), 1}
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return failureSummary{closedEarly, 4}
	case isTimeout(err) && !errors.Is(err, errNoHandshake):
		return failureSummary{noResponse, 0}
	}
	return failureSummary{cause.Brief(err).Error(), 5}
}

func abridge(list []string, separator string) string {
	const shown = 4
	if len(list) <= shown {
		return strings.Join(list, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(list[:shown], separator), separator, len(list)-shown)
}

// Is matches ErrAllRefused if all attempts were refused, and any other error if one attempt had it.
func (s *searchError) Is(target error) bool {
	if errors.Is(target, ErrAllRefused) {
		return s.triedAll && !slices.ContainsFunc(s.failures, func(err error) bool { return !refusedEverywhere(err) })
	}
	return errors.Is(errors.Join(s.failures...), target)
}

// As searches each attempt's error.
func (s *searchError) As(target any) bool { return errors.As(errors.Join(s.failures...), target) }

func refusedEverywhere(err error) bool {
	if nested, ok := errors.AsType[*searchError](err); ok {
		return nested.Is(ErrAllRefused)
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// addressError holds the failure of each local address to reach one remote address.
type addressError struct {
	address  string
	failures []error
}

func (a *addressError) Error() string   { return errs.Join(a.failures...).Error() }
func (a *addressError) Unwrap() []error { return a.failures }
