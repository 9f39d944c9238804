// Package textfile decodes text files as editors save them.
package textfile

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode removes a byte order mark, and converts to UTF-8 if the mark says UTF-16. Without a mark, it returns the bytes unchanged.
func Decode(b []byte) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), b) // invalid input is replaced, not reported
	return string(text)
}
