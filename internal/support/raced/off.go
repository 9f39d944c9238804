//go:build !race

package raced

// On says that the detector is there.
const On = false
