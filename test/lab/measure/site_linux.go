package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const (
	ms = time.Millisecond
	// patience bounds each wait, and replyWait each command, which may contain several waits.
	patience  = time.Minute
	replyWait = 3 * patience
)

var sides = []lab.Side{lab.A, lab.B}

// processes are the nodes of a check, in the order of their start.
type processes []*nodeproc.Process

func (all *processes) start(config nodeConfig, options nodeproc.Options) *nodeproc.Process {
	ctx, cancel := context.WithTimeout(context.Background(), replyWait)
	defer cancel()
	p := must(nodeproc.Start(ctx, config, options))
	*all = append(*all, p)
	return p
}

// kill kills the latest first, so that no client outlives its server.
func (all *processes) kill() {
	for _, p := range slices.Backward(*all) {
		p.Kill()
	}
}

func call[In, Out any](p *nodeproc.Process, c nodeproc.Command[In, Out], argument In) Out {
	return callWithin(replyWait, p, c, argument)
}

func callWithin[In, Out any](limit time.Duration, p *nodeproc.Process, c nodeproc.Command[In, Out], argument In) Out {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return must(c.Call(ctx, p, argument))
}

// site is a lab of two hosts, and the nodes on them.
type site struct {
	*lab.Lab
	nodes processes
}

func newSite(options lab.Options) *site { return &site{Lab: must(lab.New(options))} }

func (s *site) start(side lab.Side, config nodeConfig) *nodeproc.Process {
	return s.nodes.start(config, nodeproc.Options{Within: s.Within(side)})
}

func (s *site) close() {
	s.nodes.kill()
	try(s.Close())
}

// await returns how long it took until the condition held. At a timeout it reports the state of the nodes, which must be traffic nodes.
func (s *site) await(what string, holds func() bool) time.Duration {
	began := time.Now()
	for !holds() {
		if time.Since(began) > patience {
			try(fmt.Errorf("timed out waiting for %s: %+v", what, stateOf(s.nodes...)))
		}
		time.Sleep(20 * ms)
	}
	return time.Since(began).Round(ms)
}

// onNIC calls change for both ends of a rail, each on a thread of its host.
func (s *site) onNIC(nic int, change func(netlink.Link) error) {
	for _, side := range sides {
		try(s.Do(side, func() error {
			link, err := netlink.LinkByName(nicName(nic))
			if err != nil {
				return err
			}
			return change(link)
		}))
	}
}

func nicName(nic int) string { return fmt.Sprint("rail", nic) }

// serverAddress returns an address on a NIC of host B.
func serverAddress(nic, port int) string {
	return fmt.Sprintf("%s:%d", lab.CardAddress(lab.B, nic), port)
}
