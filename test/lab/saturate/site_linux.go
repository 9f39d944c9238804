package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"railyard/test/internal/nodeproc"
)

// patience bounds a cell's set-up.
const patience = time.Minute

// site is the processes of one measurement. The first is the hub.
type site struct {
	nodes []*nodeproc.Process
}

func (s *site) add(ctx context.Context, config nodeConfig, o nodeproc.Options) error {
	p, err := nodeproc.Start(ctx, config, o)
	if err == nil {
		s.nodes = append(s.nodes, p)
	}
	return err
}

func (s *site) close() {
	for _, p := range s.nodes {
		p.Kill()
	}
}

// flow is a load from one node to another.
type flow struct{ from, to int }

// start makes each flow run a load, until the site is closed.
func (s *site) start(ctx context.Context, load string, flows []flow) error {
	for _, f := range flows {
		j := job{Load: load, Node: s.nodes[f.to].Address}
		if _, err := startCommand.Call(ctx, s.nodes[f.from], j); err != nil {
			return err
		}
	}
	return nil
}

// totals is what a site has done.
type totals struct {
	// rates are in bytes per second, from the hub and towards it.
	rates [2]float64
	// sent has the part of the second rate that each peer has counted itself, which is that of its puts.
	sent []float64
	// lost has the cause of each lost connection, once for each end.
	lost []string
	// wire counts from the start of the nodes.
	wire wireBytes
}

// health describes the lost connections and the share of bytes sent twice, and reports whether they are what healthy rails should have.
func (t totals) health(load string) (figures string, ok bool) {
	percent, limit := 100*t.wire.Copies/t.wire.All, 1.0
	if load == computing {
		limit = 5
	}
	figures = fmt.Sprintf("%.2f %% sent twice, %d connections lost", percent, (len(t.lost)+1)/2)
	return strings.Join(append([]string{figures}, t.lost...), "\n\t"), len(t.lost) == 0 && percent < limit
}

// measure returns the rates during the window that follows a wait, and all connections that were lost.
func (s *site) measure(ctx context.Context, wait, window time.Duration) (totals, error) {
	time.Sleep(wait)
	before, err := s.count(ctx)
	if err != nil {
		return totals{}, err
	}
	began := time.Now()
	time.Sleep(window)
	t, err := s.count(ctx)
	if err != nil {
		return totals{}, err
	}
	seconds := time.Since(began).Seconds()
	for way := range t.rates {
		t.rates[way] = (t.rates[way] - before.rates[way]) / seconds
	}
	for peer := range t.sent {
		t.sent[peer] = (t.sent[peer] - before.sent[peer]) / seconds
	}
	return t, nil
}

// count returns totals whose rates are the bytes moved so far.
func (s *site) count(ctx context.Context) (t totals, err error) {
	for i, p := range s.nodes {
		c, err := countCommand.Call(ctx, p, struct{}{})
		if err != nil {
			return t, err
		}
		outward := min(i, 1)
		t.rates[outward] += float64(c.Sent)
		t.rates[1-outward] += float64(c.Received)
		t.lost = append(t.lost, c.Lost...)
		t.wire.All += c.Wire.All
		t.wire.Copies += c.Wire.Copies
		if i > 0 {
			t.sent = append(t.sent, float64(c.Sent))
		}
	}
	return t, nil
}
