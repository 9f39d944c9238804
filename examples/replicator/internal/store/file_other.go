//go:build !linux

package store

import "os"

// Without Linux's calls zeroes are written, and Sync is os.File's.

func asFile(f *os.File, _ int64) (File, error) { return file{f}, nil }

func (f file) allocate(offset, length int64) error { return f.fill(offset, length) }

func (f file) Zero(offset, length int64) error { return f.fill(offset, length) }

// Begin implements Early.
func (file) Begin(int64, int64) {}
