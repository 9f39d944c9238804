package grain

import (
	"fmt"
	"unicode/utf8"

	"railyard/internal/base/cause"
	"railyard/internal/base/escape"
	"railyard/rma"
)

// maxIdentity leaves space for the rest of a grain's actor ID.
const maxIdentity = 990

// checkIdentity refuses an identity that could not be sent to another member, even if this one would run the grain.
func checkIdentity(identity string) error {
	switch {
	case len(identity) > maxIdentity:
		return cause.Reword(rma.ErrTooLarge, "the identity has %d bytes; the limit is %d", len(identity), maxIdentity)
	case !utf8.ValidString(identity):
		return cause.Reword(rma.ErrMalformed, "the identity is not valid UTF-8")
	}
	return nil
}

// grainError puts the grain's name before an error.
func grainError(identity, kind string, err error) error {
	return fmt.Errorf("grain %q of kind %q: %w", escape.Cut(identity), escape.Cut(kind), err)
}
