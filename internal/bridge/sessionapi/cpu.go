package sessionapi

import (
	"sync/atomic"
	"time"
)

// CPU adds up the time that all sessions of a node spend in writes of bulk data. It is safe for concurrent use.
type CPU struct {
	processors int
	writing    atomic.Int64
}

// NewCPU returns the CPU of a process that can run so many goroutines at once.
func NewCPU(processors int) *CPU { return &CPU{processors: processors} }

// AddWrite records the duration of a write.
func (c *CPU) AddWrite(took time.Duration) { c.writing.Add(int64(took)) }

// Writing returns the duration of all writes so far, per processor.
func (c *CPU) Writing() time.Duration { return time.Duration(c.writing.Load() / int64(c.processors)) }
