package shm

import (
	"testing"

	"railyard/rail/railtest"
)

func TestContract(t *testing.T) {
	railtest.Contract(t, func(*testing.T) railtest.Fixture {
		return railtest.Fixture{Kind: New(), Bind: scheme, Nowhere: newAddress(), Rewires: true, Allocations: 32}
	})
}
