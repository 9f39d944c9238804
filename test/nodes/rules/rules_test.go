package rules

import (
	"testing"

	"railyard/actors/durable"
	"railyard/internal/support/testenv"
)

func TestMemory(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	Run(t, func(*testing.T) (*durable.Store, func() int) { return durable.Memory(), nil })
}
