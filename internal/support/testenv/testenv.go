// Package testenv tells tests how they are being run.
//
// Owner: tests; no other code imports it.
package testenv

import (
	"cmp"
	"os"
	"strconv"
	"testing"

	"railyard/internal/support/raced"
)

// Seed returns the seed for a test's random choices: RAILYARD_SEED, or 1.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("RAILYARD_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("RAILYARD_SEED: %v", err)
	}
	t.Logf("RAILYARD_SEED=%d", seed)
	return seed
}

// SkipIfEmulated skips a test that cannot run under test/lab/arm64/emulate.
func SkipIfEmulated(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("RAILYARD_EMULATED") != "" {
		t.Skip("under qemu-user: " + reason)
	}
}

// ParallelUnlessRaced is t.Parallel for a test whose nodes hold leases in real time. The race detector takes five times the CPU time, so
// that several such tests would make each other's leases expire, again and again.
func ParallelUnlessRaced(t *testing.T) {
	if !raced.On {
		t.Parallel()
	}
}
