package rkeys

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichKeyComesBack(t *testing.T) {
	for policy, want := range map[Policy]uint32{PerClassLIFO: 2, SingleLIFO: 3, Random: 1} {
		a := Allocator{Policy: policy, Pick: func(int) int { return 0 }}
		a.Put(1, 1)
		a.Put(2, 16<<10)
		a.Put(3, 16<<10+1)
		require.Equal(t, want, a.Take(1), "policy %d", policy)
	}
}
