//go:build !linux

package faultproxy

import "syscall"

// queued is known on Linux alone.
func queued(socket) int64 { return 0 }

func gone(socket) bool { return false }

func smallBuffers(_, _ string, _ syscall.RawConn) error { return nil }
