// Package escape keeps text from peers and users from acting on a terminal.
package escape

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// JSON returns the same JSON value with every control and bidirectional formatting character written as \uXXXX, and invalid UTF-8
// replaced. encoding/json escapes only the C0 controls.
func JSON(text []byte) []byte {
	out := make([]byte, 0, len(text))
	for _, r := range string(text) {
		switch {
		case r >= ' ' && r <= '~', r == '\n', r == '\t':
			out = append(out, byte(r))
		case r == '\r': // valid only as white space
			out = append(out, ' ')
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = utf8.AppendRune(out, r)
		}
	}
	return out
}

// Text returns text with each unprintable character and invalid byte written as in a Go string literal.
func Text(text string) string {
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if unicode.IsPrint(r) && r != utf8.RuneError {
			b.WriteString(text[:size])
		} else {
			b.WriteString(strings.Trim(strconv.Quote(text[:size]), `"`))
		}
		text = text[size:]
	}
	return b.String()
}

// maxName is the length of the longest name that a node accepts, and keptOfName how much of a longer one is shown.
const (
	maxName    = 1024
	keptOfName = 64
)

// Cut shortens an oversized name for an error or a log line. It returns any other name as it is.
func Cut(name string) string {
	if len(name) <= maxName {
		return name
	}
	return fmt.Sprintf("%.*s... (%d bytes)", keptOfName, name, len(name))
}
