package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGrowthIsDetected(t *testing.T) {
	points := func(of func(i uint64) usage) (all []usage) {
		for i := range uint64(10) {
			all = append(all, of(i))
		}
		return all
	}
	require.NoError(t, checkGrowth(nil))
	require.NoError(t, checkGrowth(points(func(i uint64) usage { return usage{Heap: i % 3 * moreHeap, Descriptors: 10 + i%5} })))
	require.NoError(t, checkGrowth(points(func(i uint64) usage { return usage{Heap: 1000 * min(i, 1)} })), "the first point is cold")
	require.ErrorIs(t, checkGrowth(points(func(i uint64) usage { return usage{Heap: i * moreHeap} })), errGrows)
	require.ErrorIs(t, checkGrowth(points(func(i uint64) usage { return usage{Descriptors: 3 * i} })), errGrows)
	require.ErrorIs(t, checkGrowth(points(func(i uint64) usage { return usage{Goroutines: 10 * i} })), errGrows)
}
