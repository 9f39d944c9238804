package rma

import (
	"math/bits"
	"slices"
)

const (
	// minRadixSort is the number of keys from which counting beats comparing.
	minRadixSort = 256
	digitMask    = 1<<10 - 1
)

// sortByStart sorts keys of the form start*MaxPieces + index by their starts, in linear time. It is a radix sort that skips the bits which
// all starts share, such as those of their alignment.
func sortByStart(keys []uint64) {
	if len(keys) < minRadixSort {
		slices.Sort(keys)
		return
	}
	var varying uint64
	for _, k := range keys {
		varying |= k ^ keys[0]
	}
	varying &^= MaxPieces - 1
	from, to := keys, make([]uint64, len(keys))
	for varying != 0 {
		shift := uint(bits.TrailingZeros64(varying))
		sortByDigit(to, from, shift)
		from, to = to, from
		varying &^= digitMask << shift
	}
	copy(keys, from)
}

// sortByDigit copies keys in the order of one digit, and keeps the order of those that share it.
func sortByDigit(to, from []uint64, shift uint) {
	var next [digitMask + 1]uint32
	for _, k := range from {
		next[k>>shift&digitMask]++
	}
	var sum uint32
	for digit, count := range &next {
		next[digit] = sum
		sum += count
	}
	for _, k := range from {
		digit := k >> shift & digitMask
		to[next[digit]] = k
		next[digit]++
	}
}
