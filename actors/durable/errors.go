package durable

import (
	"errors"
	"slices"
	"strings"
)

const (
	// maxTexts bounds the errors of a chain that are kept, and maxText the bytes of each.
	maxTexts = 16
	maxText  = 1024
)

var (
	// ErrConfig is wrapped by the errors for a kind, a host or a database that cannot work.
	ErrConfig = errors.New("durable: invalid configuration")
	// ErrNoHandler means that a kind has no handler for a message.
	ErrNoHandler = errors.New("durable: no handler")
	// ErrKeyReused refuses a key of [Kind.AskOnce] that the grain knows with another request.
	ErrKeyReused = errors.New("durable: the key belongs to another request")
	// ErrPanic is the answer of a handler that has panicked.
	ErrPanic = errors.New("durable: the handler has panicked")
)

// Error is a grain's final answer. The turn has changed nothing. errors.Is finds a sentinel in it by its text, so no table is needed.
type Error struct{ texts []string }

// Error implements error.
func (e *Error) Error() string { return e.texts[0] }

// Is reports whether the handler's error was the target, or has wrapped it.
func (e *Error) Is(target error) bool { return slices.Contains(e.texts, textOf(target)) }

// lastReason is why a grain has not answered yet. Unlike an Error it is not final.
type lastReason struct{ texts []string }

func (e lastReason) Error() string        { return e.texts[0] }
func (e lastReason) Is(target error) bool { return slices.Contains(e.texts, textOf(target)) }

// Temporary marks a handler's error as one that may pass. It leaves no receipt, and the caller repeats the request until its context ends.
// So does any error once the handler's own context has ended. Temporary(nil) is nil.
func Temporary(err error) error {
	if err == nil {
		return nil
	}
	return &temporary{err}
}

type temporary struct{ error }

func (t *temporary) Unwrap() error { return t.error }

func isTemporary(err error) bool {
	_, is := errors.AsType[*temporary](err)
	return is
}

// textOf returns the text of an error as any database takes it.
func textOf(err error) string {
	text := err.Error()
	return strings.ReplaceAll(strings.ToValidUTF8(text[:min(len(text), maxText)], "?"), "\x00", "?")
}

// textsOf returns the texts of an error and of those that it wraps, or nil.
func textsOf(err error) (texts []string) {
	for queue := []error{err}; len(queue) > 0 && len(texts) < maxTexts; queue = queue[1:] {
		if queue[0] == nil {
			continue
		}
		if text := textOf(queue[0]); !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
		if joined, ok := queue[0].(interface{ Unwrap() []error }); ok {
			queue = append(queue, joined.Unwrap()...)
		} else {
			queue = append(queue, errors.Unwrap(queue[0]))
		}
	}
	return texts
}
