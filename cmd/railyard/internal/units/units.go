// Package units reads and writes sizes, rates and times the way people write them in flags and
// scripts. It is pure: the same text gives the same number.
package units

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// ErrUnit is wrapped by every error of this package.
var ErrUnit = errors.New("not a quantity")

// notation is stricter than humanize, which would read "1,5MB" as 15 MB, "1.5" as 1 byte, and the ambiguous "4M" as decimal.
var notation = regexp.MustCompile(`^(\d+(\.0*)?B?|[\d.]+(k|[KMG]i?)B)$`)

// Size reads a number of bytes such as "8", "64KiB" or "4MiB". At least 1 byte, below 2^53.
func Size(text string) (int64, error) {
	v, err := quantity(text)
	if err != nil {
		return 0, err
	}
	if v < 1 || v >= 1<<53 {
		return 0, fmt.Errorf("%w: size %q must be at least 1 byte and below 8 PiB", ErrUnit, text)
	}
	return int64(v), nil
}

// Rate reads bytes per second such as "10MB/s".
func Rate(text string) (float64, error) {
	amount, ok := strings.CutSuffix(text, "/s")
	if !ok {
		return 0, fmt.Errorf("%w: rate %q must end in /s, as 10MB/s does", ErrUnit, text)
	}
	v, err := quantity(amount)
	if err != nil {
		return 0, err
	}
	if v < 1 || v > 1e15 {
		return 0, fmt.Errorf("%w: rate %q must be at least 1B/s", ErrUnit, text)
	}
	return v, nil
}

func quantity(text string) (float64, error) {
	n, err := humanize.ParseBytes(text)
	if err != nil || !notation.MatchString(text) {
		return 0, fmt.Errorf("%w: %q must be a number with B, kB, MB, GB, KiB, MiB or GiB", ErrUnit, text)
	}
	return float64(n), nil
}

// Bytes writes a number of bytes in the largest binary unit that keeps it short.
func Bytes(n int64) string {
	switch {
	case n >= 1<<30 && n%(1<<30) == 0:
		return fmt.Sprintf("%dGiB", n>>30)
	case n >= 1<<20 && n%(1<<20) == 0:
		return fmt.Sprintf("%dMiB", n>>20)
	case n >= 1<<10 && n%(1<<10) == 0:
		return fmt.Sprintf("%dKiB", n>>10)
	}
	return fmt.Sprintf("%dB", n)
}

// Millis gives a duration in milliseconds, rounded to a tenth.
func Millis(d time.Duration) float64 {
	return math.Round(float64(d)/1e5) / 10
}

// Mega gives n in millions, rounded to a tenth.
func Mega(n float64) float64 { return math.Round(n/1e5) / 10 }

// Count writes a number and a noun whose plural ends in s, as in "1 cut" and "2 cuts".
func Count[N int | int64 | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
