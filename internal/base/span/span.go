// Package span keeps arithmetic on configured durations from overflowing.
package span

import "time"

// Longest stands for "never". A clock's reading plus twenty of them does not overflow.
const Longest = 10 * 365 * 24 * time.Hour

// Clamp returns d, or Longest if that is less.
func Clamp(d time.Duration) time.Duration { return min(d, Longest) }

// Times returns n times d, or Longest if that is less. Neither may be negative.
func Times(n int, d time.Duration) time.Duration {
	if d > 0 && time.Duration(n) > Longest/d {
		return Longest
	}
	return time.Duration(n) * d
}
