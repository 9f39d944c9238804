package certificates

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"

	"railyard/internal/textfile"
)

const beginMarker, endMarker = "-----BEGIN", "-----END"

// pemFile is the content of a PEM file. One file may hold both certificates and a key.
type pemFile struct {
	certificates []*x509.Certificate
	keys         []*pem.Block
}

func readPEM(path string) (pemFile, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return pemFile{}, err
	}
	f, err := parsePEM(textfile.Decode(text))
	if err != nil {
		return pemFile{}, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// parsePEM returns an error for a block that is damaged or of no use. The standard library skips such blocks, so that a missing CA or
// intermediate would show only in some later handshake. Text between blocks is a comment.
func parsePEM(text string) (f pemFile, err error) {
	var block strings.Builder
	number, start := 0, 0 // start is the first line of the current block, or 0 between blocks
	for raw := range strings.Lines(text) {
		number++
		line := strings.TrimSpace(strings.TrimPrefix(raw, "\uFEFF")) // concatenated files may each have a byte order mark
		switch {
		case start == 0 && strings.HasPrefix(line, beginMarker):
			start = number
		case start == 0 && isFragment(line, !strings.HasSuffix(raw, "\n")):
			return f, fmt.Errorf("line %d: part of a damaged PEM block", number)
		case start == 0:
			continue
		case strings.HasPrefix(line, beginMarker):
			return f, fmt.Errorf("line %d: the PEM block has no END line", start)
		}
		block.WriteString(line + "\n")
		if strings.HasPrefix(line, endMarker) {
			if err := f.add(block.String()); err != nil {
				return f, fmt.Errorf("line %d: %w", start, err)
			}
			block.Reset()
			start = 0
		}
	}
	if start != 0 {
		return f, fmt.Errorf("line %d: the PEM block has no END line", start)
	}
	return f, nil
}

// isFragment reports whether a line outside any block is the remains of one. NUL bytes come from an appended UTF-16 file, or a crash.
func isFragment(line string, unterminated bool) bool {
	if line == "" || line[0] == '#' {
		return false
	}
	return strings.Contains(line, beginMarker) || strings.Contains(line, endMarker) || strings.ContainsRune(line, 0) ||
		unterminated && strings.HasPrefix(beginMarker, line)
}

func (f *pemFile) add(text string) error {
	block, _ := pem.Decode([]byte(text))
	switch {
	case block == nil:
		return errors.New("the PEM block is damaged")
	case block.Type == "CERTIFICATE":
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return err
		}
		f.certificates = append(f.certificates, c)
	case strings.HasSuffix(block.Type, "PRIVATE KEY"):
		f.keys = append(f.keys, block)
	case !strings.HasSuffix(block.Type, " PARAMETERS"): // openssl writes these in front of a key, which repeats them
		return fmt.Errorf("a PEM block of type %q is not supported", block.Type)
	}
	return nil
}
