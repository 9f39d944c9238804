// Package errs has the error helpers that package endpoint and its internal packages share.
package errs

import (
	"runtime/debug"
	"strings"

	"railyard/rail"
)

// Join is like errors.Join, but its message is a single line, which suits logs and event causes. It returns a lone error unwrapped.
func Join(errs ...error) error {
	var list joined
	for _, err := range errs {
		if err != nil {
			list = append(list, err)
		}
	}
	switch len(list) {
	case 0:
		return nil
	case 1:
		return list[0]
	default:
		return list
	}
}

type joined []error

func (j joined) Error() string {
	texts := make([]string, len(j))
	for i, err := range j {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

func (j joined) Unwrap() []error { return j }

// Recover calls f and turns a panic into a *rail.PanicError. It is for goroutines that no actor supervises, where a bug in
// Railyard or in a custom transport would otherwise end the process.
func Recover(f func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &rail.PanicError{Value: value, Stack: debug.Stack()}
		}
	}()
	return f()
}
