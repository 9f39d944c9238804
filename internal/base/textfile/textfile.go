// Package textfile reads and decodes text files as editors save them.
package textfile

import (
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxSize is the size of the largest file that Read accepts. The system's bundle of CAs has about a fiftieth of it.
const MaxSize = 16 << 20

var errTooLarge = fmt.Errorf("the file is larger than the limit of %d MiB", MaxSize>>20)

// Read is os.ReadFile for a path that a user has given, which may by mistake be that of a disk image or an endless device.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // nothing was written
	b, err := io.ReadAll(io.LimitReader(file, MaxSize+1))
	if len(b) > MaxSize {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errTooLarge}
	}
	return b, err
}

// Decode removes a byte order mark, and converts to UTF-8 if the mark says UTF-16. Without a mark, it returns the bytes unchanged.
func Decode(b []byte) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), b) // invalid input is replaced, not reported
	return string(text)
}
