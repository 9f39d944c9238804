//go:build guest

package verbs

import (
	"os"
	"strings"
	"testing"

	"railyard/rail/railtest/contract"
)

// TestGuestContract runs the suite of every kind of rail between the guest's two ports, or between those whose addresses
// RAILYARD_VERBS_PORTS gives.
func TestGuestContract(t *testing.T) {
	near, far, given := strings.Cut(os.Getenv("RAILYARD_VERBS_PORTS"), ",")
	if !given {
		near, far = "10.77.0.1", "10.77.0.2"
	}
	contract.Run(t, func(*testing.T) contract.Fixture {
		return contract.Fixture{Kind: New(Config{}), Bind: far + ":0", Local: near, Nowhere: far + ":1", Rewires: true, Allocations: 1 << 12,
			Emulated: !given && os.Getenv("RAILYARD_FULL") == ""}
	})
}
