package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"sync"
	"testing"
	"time"
)

var tracing = flag.Bool("trace", false, "print each fault, event, broadcast and warning, also of seeds that pass")

// traceLog records a run, to be printed if it fails.
type traceLog struct {
	mu   sync.Mutex
	text []byte
}

// Write implements io.Writer.
func (l *traceLog) Write(line []byte) (int, error) {
	if *tracing {
		return os.Stdout.Write(line)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, line...)
	return len(line), nil
}

func (l *traceLog) printf(format string, args ...any) {
	fmt.Fprintf(l, "%s %s\n", time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
}

func (l *traceLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

// logged sends the nodes' warnings to the trace.
type logged struct {
	testing.TB
	log *traceLog
}

func (l logged) Output() io.Writer { return l.log }
