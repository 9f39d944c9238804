//go:build race

package raced

// On says that the detector is there. It makes everything slower, above all the looking at memory.
const On = true
