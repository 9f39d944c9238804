package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"railyard/test/internal/nodeproc"
)

// floodResult holds the figures of the flood trial.
type floodResult struct {
	sent, inOrder, lost int
	took                time.Duration
	sender, receiver    uint64 // peak resident bytes
	// Requests to another actor of the receiver during the flood: from this node, and from the sender.
	asks, asksBeside     int
	calm, p99, p99Beside time.Duration // calm: before the flood
}

const (
	floodSize  = 64 << 10
	floodLimit = 200 << 20
	floodP99   = 20 * time.Millisecond
	calmTime   = time.Second
)

func (f *floodResult) rows() []row {
	return []row{
		exactly("messages of 64 KiB that came in order, of those sent", f.inOrder, f.sent),
		exactly("dead letters", f.lost, 0),
		figure("time, 1 ms a message at least", brief(f.took)),
		below("peak resident: sender", f.sender, floodLimit, mib),
		below("peak resident: receiver", f.receiver, floodLimit, mib),
		figure("another actor's answer before the flood, p99", brief(f.calm)),
		below(fmt.Sprintf("another actor's answer to a third node, p99 of %d", f.asks), f.p99, floodP99, brief),
		below(fmt.Sprintf("another actor's answer to the node that floods, p99 of %d", f.asksBeside), f.p99Beside, floodP99, brief),
	}
}

// flood has one child send to a slow actor of the other, while this node measures the latency of a second actor there.
func flood(ctx context.Context, c counts) (f *floodResult, err error) {
	s, err := newCluster(2, "")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	from, to := s.others[0], s.others[1]
	f = &floodResult{sent: c.messages}
	calm := make(chan struct{})
	time.AfterFunc(calmTime, func() { close(calm) })
	waits, err := s.latencies(to.at("echo"), calm)
	if err != nil {
		return nil, err
	}
	f.calm = percentile99(waits)
	began := time.Now()
	over := make(chan struct{})
	var report floodReport
	var failed error
	go func() {
		defer close(over)
		report, failed = floodCommand.Call(ctx, from.Process, traffic{to.Address, c.messages, floodSize})
	}()
	waits, err = s.latencies(to.at("echo"), over)
	<-over
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	f.asks, f.p99 = len(waits), percentile99(waits)
	f.inOrder, f.lost, f.asksBeside, f.p99Beside = report.InOrder, report.Lost, report.Requests, report.P99
	f.took = time.Since(began)
	if _, f.sender, err = nodeproc.Resident(from.PID()); err != nil {
		return nil, err
	}
	_, f.receiver, err = nodeproc.Resident(to.PID())
	return f, err
}
