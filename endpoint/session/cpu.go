package session

import (
	"time"

	"railyard/internal/bridge/sessionapi"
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

// cpuMeter tells whether the CPU or the links limit large operations. It compares the time that the node spends in writes with the time
// for which the session has large chunks in flight. A write to a link that is the limit returns long before its bytes are delivered.
type cpuMeter struct {
	node *sessionapi.CPU
	load float64 // the part of the processors' time that writes have recently taken

	// The sample being collected. since and writingThen are the time and node.Writing when it was last extended.
	running            bool // large chunks are in flight
	since, writingThen time.Duration
	busy, writing      time.Duration
}

// UseCPU implements sessionapi.Session.
func (v libraryView) UseCPU(node *sessionapi.CPU) { v.s.cpu.use(node) }

func (m *cpuMeter) use(node *sessionapi.CPU) { *m = cpuMeter{node: node} }

// limits reports whether the CPU is the limit.
func (m *cpuMeter) limits() bool { return m.load*cpuWritePart > 1 }

// wrote records a write of large chunks that began at the given time, and has just ended.
func (m *cpuMeter) wrote(began, now time.Duration) {
	if !m.running {
		m.running = true
		m.since = began
		m.writingThen = m.node.Writing()
	}
	m.node.AddWrite(now - began)
}

// acked records an Ack of large chunks. more says that others are still in flight, on any lane.
func (m *cpuMeter) acked(now time.Duration, more bool) {
	if !m.running {
		return
	}
	writing := m.node.Writing()
	m.busy += now - m.since
	m.writing += writing - m.writingThen
	m.running, m.since, m.writingThen = more, now, writing
	if m.busy >= cpuSample {
		m.load += (min(float64(m.writing)/float64(m.busy), 1) - m.load) / cpuSamplesAveraged
		m.busy, m.writing = 0, 0
	}
}
