package contract_test

import (
	"testing"

	"railyard/rail/railtest"
	"railyard/rail/railtest/contract"
)

func TestContract(t *testing.T) {
	contract.Run(t, func(*testing.T) contract.Fixture {
		return contract.Fixture{
			Kind:    railtest.NewNetwork().Kind(),
			Bind:    "b:0",
			Local:   "a:1",
			Nowhere: "b:9",
		}
	})
}

// A small buffer makes every write meet a full network.
func TestContractSmallBuffer(t *testing.T) {
	contract.Run(t, func(*testing.T) contract.Fixture {
		return contract.Fixture{
			Kind:    railtest.NewNetwork(railtest.Buffer(50_000)).Kind(),
			Bind:    "b:0",
			Local:   "a:1",
			Nowhere: "b:9",
		}
	})
}

// Cards change nothing of the stream.
func TestContractOneSided(t *testing.T) {
	contract.Run(t, func(*testing.T) contract.Fixture {
		return contract.Fixture{Kind: railtest.NewNetwork(railtest.OneSided()).Kind(), Bind: "b:0", Local: "a:1", Nowhere: "b:9"}
	})
}
