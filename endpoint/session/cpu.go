package session

import (
	"time"
)

const (
	// cpuSample is for how long large chunks must have been in flight before the CPU is judged again.
	cpuSample = 4 * time.Millisecond
	// The CPU is the limit if writes take more than 1/cpuWritePart of it. The rest goes to the wakeups, the Acks, the kernel's work on
	// packets and the application, and over loopback also to the receiver.
	cpuWritePart = 8
	// cpuSamplesAveraged keeps one write that was preempted from deciding.
	cpuSamplesAveraged = 4
)

// Counter is a sum that several sessions may share, such as an *atomic.Int64.
type Counter interface {
	Add(delta int64) (sum int64)
	Load() int64
}

// ownCounter is the Counter of a session that shares none.
type ownCounter int64

func (c *ownCounter) Add(delta int64) int64 {
	*c += ownCounter(delta)
	return int64(*c)
}

func (c *ownCounter) Load() int64 { return int64(*c) }

// cpuMeter tells whether the CPU or the links limit large operations. It compares the time that the node spends in writes with the time
// for which the session has large chunks in flight. A write to a link that is the limit returns long before its bytes are delivered.
type cpuMeter struct {
	processors int
	total      Counter // the nanoseconds of all the node's writes
	load       float64 // the part of the processors' time that writes have recently taken

	// The sample being collected. since and writingThen are the time and nodeWriting when it was last extended.
	running            bool // large chunks are in flight
	since, writingThen time.Duration
	busy, writing      time.Duration
}

// UseCPU makes the session add the nanoseconds that it spends in writes of bulk data to writing, which the node's other sessions share.
// processors is how many goroutines the process can run at once. It precedes the first lane.
func (s *Session) UseCPU(processors int, writing Counter) { s.cpu.use(processors, writing) }

func (m *cpuMeter) use(processors int, total Counter) {
	*m = cpuMeter{processors: processors, total: total}
}

// nodeWriting returns the duration of all the node's writes so far, per processor.
func (m *cpuMeter) nodeWriting() time.Duration {
	return time.Duration(m.total.Load() / int64(m.processors))
}

// limits reports whether the CPU is the limit.
func (m *cpuMeter) limits() bool { return m.load*cpuWritePart > 1 }

// wrote records a write of large chunks that began at the given time, and has just ended.
func (m *cpuMeter) wrote(began, now time.Duration) {
	if !m.running {
		m.running = true
		m.since = began
		m.writingThen = m.nodeWriting()
	}
	m.total.Add(int64(now - began))
}

// acked records an Ack of large chunks. more says that others are still in flight, on any lane.
func (m *cpuMeter) acked(now time.Duration, more bool) {
	if !m.running {
		return
	}
	writing := m.nodeWriting()
	m.busy += now - m.since
	m.writing += writing - m.writingThen
	m.running, m.since, m.writingThen = more, now, writing
	if m.busy >= cpuSample {
		m.load += (min(float64(m.writing)/float64(m.busy), 1) - m.load) / cpuSamplesAveraged
		m.busy, m.writing = 0, 0
	}
}
