package certificates

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"

	"railyard/internal/base/textfile"
)

const beginMarker, endMarker = "-----BEGIN", "-----END"

// pemFile is the content of a PEM file. One file may hold both certificates and a key.
type pemFile struct {
	certificates []*x509.Certificate
	key          *pem.Block // the first, as in crypto/tls
	skipped      []skipped
}

// skipped is a part of a file that is not used. The standard library skips such parts silently, so that a missing CA or intermediate
// shows only in some later handshake.
type skipped struct {
	reason string // with file and line
	// damage identifies a part that may have been meant as a certificate or key, by its text. It is zero for one such as a CRL.
	damage [sha256.Size]byte
}

func parsePEMFile(path string, text []byte) pemFile {
	f := parsePEM(textfile.Decode(text))
	for i := range f.skipped {
		f.skipped[i].reason = path + ": " + f.skipped[i].reason
	}
	return f
}

// parsePEM lists each block that is damaged or of no use as skipped. Text between blocks is a comment.
func parsePEM(text string) (f pemFile) {
	var block strings.Builder
	number, start := 0, 0 // start is the first line of the current block, or 0 between blocks
	for raw := range strings.Lines(text) {
		number++
		line := strings.TrimSpace(strings.TrimPrefix(raw, "\uFEFF")) // concatenated files may each have a byte order mark
		switch {
		case strings.HasPrefix(line, beginMarker):
			if start != 0 {
				f.skipDamaged(start, block.String(), "the PEM block has no END line")
			}
			block.Reset()
			start = number
		case start == 0:
			if isFragment(line, !strings.HasSuffix(raw, "\n")) {
				f.skipDamaged(number, line, "part of a damaged PEM block")
			}
			continue
		}
		block.WriteString(line + "\n")
		if strings.HasPrefix(line, endMarker) {
			f.add(start, block.String())
			start = 0
		}
	}
	if start != 0 {
		f.skipDamaged(start, block.String(), "the PEM block has no END line")
	}
	return f
}

// isFragment reports whether a line outside any block is the remains of one. NUL bytes come from an appended UTF-16 file, or a crash.
func isFragment(line string, unterminated bool) bool {
	if line == "" || line[0] == '#' {
		return false
	}
	return strings.Contains(line, beginMarker) || strings.Contains(line, endMarker) || strings.ContainsRune(line, 0) ||
		unterminated && strings.HasPrefix(beginMarker, line)
}

func (f *pemFile) add(line int, text string) {
	block, _ := pem.Decode([]byte(text))
	switch {
	case block == nil:
		f.skipDamaged(line, text, "the PEM block is damaged")
	case block.Type == "CERTIFICATE":
		if c, err := x509.ParseCertificate(block.Bytes); err != nil {
			f.skipDamaged(line, text, err.Error())
		} else {
			f.certificates = append(f.certificates, c)
		}
	case strings.HasSuffix(block.Type, "PRIVATE KEY") && f.key == nil:
		f.key = block
	case strings.HasSuffix(block.Type, "PRIVATE KEY"):
		f.skip(line, "only the first private key is used")
	case strings.HasSuffix(block.Type, " CERTIFICATE"): // such as openssl's TRUSTED CERTIFICATE
		f.skipDamaged(line, text, fmt.Sprintf("a PEM block of type %q is not supported", block.Type))
	case !strings.HasSuffix(block.Type, " PARAMETERS"): // openssl writes these in front of a key, which repeats them
		f.skip(line, fmt.Sprintf("a PEM block of type %q has no effect", block.Type))
	}
}

func (f *pemFile) skip(line int, reason string) {
	f.skipped = append(f.skipped, skipped{reason: fmt.Sprintf("line %d: %s", line, reason)})
}

func (f *pemFile) skipDamaged(line int, text, reason string) {
	f.skip(line, reason)
	f.skipped[len(f.skipped)-1].damage = sha256.Sum256([]byte(text))
}
