package sched

import "time"

// median returns the middle one of sorted values, or the greater of the two in the middle.
func median(sorted []time.Duration) time.Duration { return sorted[len(sorted)/2] }

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }
