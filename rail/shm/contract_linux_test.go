package shm

import (
	"testing"

	"railyard/rail/railtest/contract"
)

func TestContract(t *testing.T) {
	contract.Run(t, func(*testing.T) contract.Fixture {
		return contract.Fixture{Kind: New(), Bind: scheme, Nowhere: newAddress(), Rewires: true, Allocations: 32}
	})
}
