package locate

import (
	"errors"
	"io"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/errtext"
)

// failedSearch returns the error of a search in which two local addresses have tried each remote one.
func failedSearch(failures ...error) *searchError {
	var s searchError
	for i, address := range []string{"a:1", "b:1", "c:1"}[:len(failures)/2] {
		s.failures = append(s.failures, &addressError{address: address, failures: failures[2*i : 2*i+2]})
	}
	return &s
}

func TestSearchErrorListsAnAddressWithItsMostTellingCause(t *testing.T) {
	const refused, noRoute = syscall.ECONNREFUSED, syscall.EHOSTUNREACH
	silent := os.ErrDeadlineExceeded
	for want, failures := range map[string][]error{
		"connection refused":                          {refused, silent, refused, refused},
		"connection refused; no route to host":        {refused, noRoute},
		"connection refused; no response at b:1":      {refused, refused, silent, silent, refused, silent},
		"no response; connection refused at b:1, c:1": {silent, silent, refused, noRoute, noRoute, refused},
		"no response; wrong secret at b:1":            {silent, silent, io.EOF, errors.New("wrong secret")},
	} {
		require.EqualError(t, failedSearch(failures...), want)
	}
}

func TestSearchErrorRepeatsNothingInAnyCombination(t *testing.T) {
	kinds := []error{syscall.ECONNREFUSED, syscall.EHOSTUNREACH, io.EOF, os.ErrDeadlineExceeded}
	var extend func(failures []error)
	extend = func(failures []error) {
		if len(failures) == 6 {
			require.NoError(t, errtext.Cause("connect to a:1: "+failedSearch(failures...).Error()))
			return
		}
		for _, kind := range kinds {
			extend(append(failures, kind))
		}
	}
	extend(nil)
}
