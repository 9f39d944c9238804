package workers

import (
	"bytes"
	"runtime"
)

// traceShowsLock reports whether the goroutine is locked to its thread, by the only public sign: the first line of its stack trace.
func traceShowsLock() bool {
	trace := make([]byte, 128)
	header, _, _ := bytes.Cut(trace[:runtime.Stack(trace, false)], []byte("\n"))
	return bytes.Contains(header, []byte("locked to thread"))
}
