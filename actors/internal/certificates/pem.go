package certificates

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"regexp"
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

// margin matches what a file may have in front of a line: indentation, and a comment that takes the whole line.
var margin = regexp.MustCompile(`(?m)^[ \t]*(#.*)?`)

// parsePEM lists each block that is damaged or of no use as skipped. Text between blocks is a comment. pem.Decode gets one block at a time,
// because it passes over a damaged one in silence.
func parsePEM(text string) (f pemFile) {
	line := 1
	for i, part := range strings.Split(margin.ReplaceAllString(text, ""), beginMarker) {
		between := part
		if i > 0 {
			between = f.add(line, beginMarker+part)
		}
		if isFragment(between) {
			f.skipDamaged(line+strings.Count(part, "\n")-strings.Count(between, "\n"), between, "part of a damaged PEM block follows")
		}
		line += strings.Count(part, "\n")
	}
	return f
}

// isFragment reports whether the text between blocks has the end of one, or breaks off at the beginning of one. NUL bytes come from an
// appended UTF-16 file, or a crash.
func isFragment(between string) bool {
	last := between[strings.LastIndexByte(between, '\n')+1:]
	return strings.Contains(between, endMarker) || strings.ContainsRune(between, 0) || last != "" && strings.HasPrefix(beginMarker, last)
}

// add takes the block at the beginning of text, and returns what follows it.
func (f *pemFile) add(line int, text string) (rest string) {
	block, after := pem.Decode([]byte(text))
	if block == nil {
		reason := "the PEM block is damaged"
		if !strings.Contains(text, endMarker) {
			reason = "the PEM block has no END line"
		}
		f.skipDamaged(line, text, reason)
		return ""
	}
	text, rest = text[:len(text)-len(after)], string(after)
	switch {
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
	return rest
}

func (f *pemFile) skip(line int, reason string) {
	f.skipped = append(f.skipped, skipped{reason: fmt.Sprintf("line %d: %s", line, reason)})
}

func (f *pemFile) skipDamaged(line int, text, reason string) {
	f.skip(line, reason)
	f.skipped[len(f.skipped)-1].damage = sha256.Sum256([]byte(strings.TrimSpace(text)))
}
