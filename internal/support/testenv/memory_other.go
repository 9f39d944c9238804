//go:build !linux

package testenv

import "testing"

// MemoryDir is t.TempDir. Only Linux has a well-known directory in memory.
func MemoryDir(t testing.TB) string { return t.TempDir() }
