package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"railyard/actors"
)

// This file stalls the nodes' logs, like a pipe to a collector that is out of reach.

// maxStall ends a stall for which the episode itself is waiting.
const maxStall = 2 * time.Minute

// pipe is a log's writer that discards its lines, once no stall holds them up.
type pipe struct{ *world }

func (p pipe) Write(line []byte) (int, error) {
	p.mu.Lock()
	stall := p.stall
	p.mu.Unlock()
	if stall != nil {
		<-stall
	}
	return len(line), nil
}

// logToPipe gives a node a logger of its own. That of actorstest holds a lock while it writes, which would stop the virtual clock.
func (w *world) logToPipe(c *actors.Config) {
	c.Logger = zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(pipe{w}), zap.InfoLevel))
}

// withStalledLogs returns an episode during which no node can write a line. All its checks hold as they are.
func withStalledLogs(episode func(*world)) func(*world) {
	return func(w *world) {
		w.note("stalled-logs")
		stall, end := context.WithTimeout(context.Background(), maxStall)
		defer end()
		w.mu.Lock()
		w.stall = stall.Done()
		w.mu.Unlock()
		episode(w)
	}
}

// watchForLocks ends the program if a writer holds up a goroutine that has a lock. Whoever waits for that lock stops the virtual clock, so
// no check in the run could fail. Call it outside the bubble.
func watchForLocks() {
	buffer := make([]byte, 64<<20)
	for range time.Tick(5 * time.Second) {
		stacks := buffer[:runtime.Stack(buffer, true)]
		if len(active.FindAll(stacks, 2)) > 1 || !bytes.Contains(stacks, []byte("main.pipe.Write")) {
			continue
		}
		if waiter := lockWaiter.Find(stacks); waiter != nil {
			fmt.Printf("%s\n\na goroutine waits for a lock whose holder waits for the log\nseen by: stalled log\n", waiter)
			os.Exit(1)
		}
	}
}

var (
	active     = regexp.MustCompile(`(?m)^goroutine \d+ \[(running|runnable)`)
	lockWaiter = regexp.MustCompile(`(?m)^goroutine \d+ \[sync\.(RW)?Mutex.*(\n.+)+`)
)
