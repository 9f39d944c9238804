// Package mem handles the application's memory: where a slice lies, and access to pages that may fault.
package mem

import "unsafe"

// Span is a range of virtual addresses. It does not keep the memory alive.
type Span struct{ Start, End uintptr }

// Of returns the addresses of b, which must not be on a stack.
func Of(b []byte) Span {
	start := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	return Span{start, start + uintptr(len(b))}
}

// Overlaps reports whether the spans share a byte.
func (s Span) Overlaps(other Span) bool { return max(s.Start, other.Start) < min(s.End, other.End) }

// Contains reports whether all of other lies in s.
func (s Span) Contains(other Span) bool { return s.Start <= other.Start && other.End <= s.End }
