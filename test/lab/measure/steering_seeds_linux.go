package main

import (
	"context"
	"io"
	"net"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"railyard/test/internal/steergen"
	"railyard/test/lab"
)

// This file runs the scenarios of the steering generator on the kernel's TCP. All senders and the competing traffic are on host A, and
// share the queue of its NIC.

const (
	seedSettle  = 5 * time.Second
	foreignPort = 7300
)

// checkSeed compares a scenario with the best of its rails alone.
func checkSeed(r *report, seed uint64, window time.Duration) {
	s := steergen.New(seed)
	n := len(s.Rails)
	results := together(n+1, func(i int) steergen.Result {
		if i < n {
			return playScenario(s.Alone(i), window)
		}
		return playScenario(s, window)
	})
	got, best := results[n], results[steergen.Best(results[:n])]
	r.expect(got.Meets(best), "%d x %-9s %s", s.Senders, s.Load, got.Compare(best))
	if !got.Meets(best) {
		r.note("%v", s)
	}
}

func playScenario(scenario steergen.Scenario, window time.Duration) (r steergen.Result) {
	s := newSite(lab.Options{Rails: len(scenario.Rails), Delay: time.Nanosecond})
	defer s.close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	startSteering(s, lab.B, steeringRole{})
	var senders processes
	for i := range scenario.Senders { // they connect first, because it is not the handshake that is judged
		senders = append(senders, startSteering(s, lab.A, steeringRole{Load: scenario.Load, Sender: 1 + i}))
	}
	for i, rail := range scenario.Rails {
		compete(ctx, s, i, rail)
		impair(s, i, rail)
	}
	results := together(len(senders), func(i int) result { return job{Skip: seedSettle, Window: window}.run(senders[i]) })
	var all []time.Duration
	for _, one := range results {
		r.PerSecond += one.PerSecond
		all = append(all, one.Latencies...)
	}
	slices.Sort(all)
	r.P99 = all[len(all)*99/100]
	return r
}

// impair gives rail i its rate, queue, delay and loss.
func impair(s *site, i int, r steergen.Rail) {
	must(s.Cut(i, lab.Cut{Kind: lab.Delay, Delay: r.Delay}))
	if r.Loss > 0 {
		must(s.Cut(i, lab.Cut{Kind: lab.Loss, Percent: 100 * r.Loss}))
	}
	s.onNIC(i, withoutGSO)
	s.onNIC(i, func(nic netlink.Link) error {
		return netlink.QdiscReplace(tokenBucket(nic, uint64(r.Rate), uint32(max(r.Burst, 8<<10)), uint32(r.Queue)))
	})
}

// compete sends the foreign traffic of rail i until ctx ends.
func compete(ctx context.Context, s *site, i int, r steergen.Rail) {
	to := serverAddress(i, foreignPort)
	var listener net.Listener
	try(s.Do(lab.B, func() (err error) {
		listener, err = net.Listen("tcp", to)
		return err
	}))
	defer listener.Close()
	dial := func(network string) (conn net.Conn) {
		try(s.Do(lab.A, func() (err error) {
			conn, err = net.DialTimeout(network, to, patience)
			return err
		}))
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		return conn
	}
	for range r.Flows {
		near := dial("tcp")
		far := must(listener.Accept())
		context.AfterFunc(ctx, func() { _ = far.Close() })
		go func() { _, _ = io.Copy(io.Discard, far) }()
		go func() {
			for block := make([]byte, 64<<10); ctx.Err() == nil; {
				if _, err := near.Write(block); err != nil {
					return
				}
			}
		}()
	}
	if r.Cross != 0 {
		go sendAtRate(ctx, dial("udp"), r.Cross*r.Rate)
	}
}

func sendAtRate(ctx context.Context, conn net.Conn, rate float64) {
	datagram, began := make([]byte, 1400), time.Now()
	for sent := 0; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		for ; float64(sent) < time.Since(began).Seconds()*rate; sent += len(datagram) {
			_, _ = conn.Write(datagram) // nobody listens, so a few are refused
		}
	}
}
