package node

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"go.yaml.in/yaml/v3"
)

// Bytes is a size such as 4096, 64K, 1.5G or 16MiB. All units are powers of 1024, in either case.
type Bytes int64

const units = "KMGT"

var sizePattern = regexp.MustCompile(`^\+?(\d+(?:\.\d+)?)\pZ*(?:([KMGT])I?)?B?$`)

// Set implements pflag.Value.
func (b *Bytes) Set(s string) error {
	m := sizePattern.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(s)))
	if m == nil || m[2] == "" && strings.Contains(m[1], ".") {
		return fmt.Errorf("invalid size %q: write it like 4096, 64K, 1.5G or 16MiB", s)
	}
	if m[2] != "" {
		m[2] += "i"
	}
	n, err := humanize.ParseBytes(m[1] + m[2])
	if err != nil || n > 1<<62 {
		return fmt.Errorf("size %q is too large", s)
	}
	*b = Bytes(n)
	return nil
}

// String uses the largest unit that is exact.
func (b *Bytes) String() string {
	n, unit := int64(*b), ""
	for i := 0; i < len(units) && n != 0 && n%1024 == 0; i++ {
		n, unit = n/1024, units[i:i+1]
	}
	return strconv.FormatInt(n, 10) + unit
}

// Type names the value in help texts.
func (*Bytes) Type() string { return "bytes" }

// UnmarshalYAML implements yaml.Unmarshaler.
func (b *Bytes) UnmarshalYAML(v *yaml.Node) error {
	if err := b.Set(v.Value); err != nil {
		return fmt.Errorf("line %d: %w", v.Line, err)
	}
	return nil
}
