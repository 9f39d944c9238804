package sched

import "time"

// The numbers in this file follow from a definition or a unit. Any other is a choice, and needs a named constant.

// median returns the middle one of sorted values, or the greater of the two in the middle.
func median(sorted []time.Duration) time.Duration { return sorted[len(sorted)/2] }

// meanAhead returns how many bytes of a queue of n are ahead of its average byte.
func meanAhead(n uint64) uint64 { return n / 2 }

func percent(fraction float64) float64 { return 100 * fraction }

func megabits(bytes float64) float64 { return bytes * 8 / 1e6 }

func fromSeconds(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }
