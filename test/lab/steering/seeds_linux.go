package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"railyard/test/internal/nodeproc"
	"railyard/test/internal/steergen"
	"railyard/test/lab"
)

// This file runs the scenarios of the steering generator on the kernel's TCP. All senders and the competing traffic are on host A, and
// share the queue of its NIC.

const (
	seedSettle  = 5 * time.Second
	foreignPort = 7300
)

// runSeeds prints a line for each seed, and returns how many have missed a floor.
func runSeeds(from, count uint64, window time.Duration) (missed int) {
	for seed := from; seed < from+count; seed++ {
		s := steergen.New(seed)
		n := len(s.Rails)
		results, errs := make([]steergen.Result, n+1), make([]error, n+1)
		var runs sync.WaitGroup
		for i := range n {
			runs.Go(func() { results[i], errs[i] = playScenario(s.Alone(i), window) })
		}
		results[n], errs[n] = playScenario(s, window)
		runs.Wait()
		got, best := results[n], results[steergen.Best(results[:n])]
		switch err := errors.Join(errs...); {
		case err != nil:
			missed++
			fmt.Printf("FAIL seed %d: %v\n", seed, err)
		case got.Meets(best):
			fmt.Printf("ok   seed %-4d %d x %-9s %s\n", seed, s.Senders, s.Load, got.Compare(best))
		default:
			missed++
			fmt.Printf("MISS %s  %v\n", got.Compare(best), s)
		}
	}
	return missed
}

func playScenario(s steergen.Scenario, window time.Duration) (r steergen.Result, err error) {
	l, err := lab.New(lab.Options{Rails: len(s.Rails), Delay: time.Nanosecond})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	ctx, cancel := context.WithTimeout(context.Background(), seedSettle+window+2*patience)
	defer cancel()
	var nodes []*nodeproc.Process
	for i := range 1 + s.Senders { // they connect first, because it is not the handshake that is judged
		config, side := nodeConfig{Rails: l.Rails()}, lab.B
		if i > 0 {
			config.Load, config.Sender, side = s.Load, i, lab.A
		}
		node, err := nodeproc.Start(ctx, config, nodeproc.Options{Within: l.Within(side)})
		if err != nil {
			return r, err
		}
		defer node.Kill()
		nodes = append(nodes, node)
	}
	for i, rail := range s.Rails {
		if err := errors.Join(compete(ctx, l, i, rail), impair(l, i, rail)); err != nil {
			return r, err
		}
	}
	results, errs := make([]result, s.Senders), make([]error, s.Senders)
	var runs sync.WaitGroup
	for i, node := range nodes[1:] {
		runs.Go(func() { results[i], errs[i] = measureCommand.Call(ctx, node, job{Skip: seedSettle, Window: window}) })
	}
	runs.Wait()
	if err := errors.Join(errs...); err != nil {
		return r, err
	}
	var all []time.Duration
	for _, one := range results {
		r.PerSecond, all = r.PerSecond+one.PerSecond, append(all, one.Latencies...)
	}
	slices.Sort(all)
	r.P99 = all[len(all)*99/100]
	return r, nil
}

// impair gives rail i its rate, queue, delay and loss.
func impair(l *lab.Lab, i int, r steergen.Rail) error {
	shape := func() error {
		nic, err := netlink.LinkByName(fmt.Sprint("rail", i))
		if err != nil {
			return err
		}
		burst := uint32(max(r.Burst, 8<<10))
		root := netlink.QdiscAttrs{LinkIndex: nic.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT}
		tbf := &netlink.Tbf{QdiscAttrs: root, Rate: uint64(r.Rate), Buffer: netlink.Xmittime(uint64(r.Rate), burst), Limit: uint32(r.Queue)}
		return errors.Join(netlink.LinkSetGSOMaxSegs(nic, 1), netlink.QdiscReplace(tbf))
	}
	_, err := l.Cut(i, lab.Cut{Kind: lab.Delay, Delay: r.Delay})
	if err == nil && r.Loss > 0 {
		_, err = l.Cut(i, lab.Cut{Kind: lab.Loss, Percent: 100 * r.Loss})
	}
	return errors.Join(err, l.Do(lab.A, shape), l.Do(lab.B, shape))
}

// compete sends the foreign traffic of rail i until ctx ends.
func compete(ctx context.Context, l *lab.Lab, i int, r steergen.Rail) error {
	to := netip.AddrPortFrom(l.Address(lab.B, i), foreignPort).String()
	var listener net.Listener
	if err := l.Do(lab.B, func() (err error) { listener, err = net.Listen("tcp", to); return err }); err != nil {
		return err
	}
	defer listener.Close()
	dial := func(network string) (conn net.Conn, err error) {
		if err = l.Do(lab.A, func() (err error) { conn, err = net.DialTimeout(network, to, patience); return err }); err == nil {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
		}
		return conn, err
	}
	for range r.Flows {
		near, err := dial("tcp")
		if err != nil {
			return err
		}
		far, err := listener.Accept()
		if err != nil {
			return err
		}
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
	if r.Cross == 0 {
		return nil
	}
	conn, err := dial("udp")
	if err == nil {
		go sendAtRate(ctx, conn, r.Cross*r.Rate)
	}
	return err
}

func sendAtRate(ctx context.Context, conn net.Conn, rate float64) {
	datagram, began := make([]byte, 1400), time.Now()
	for sent := 0; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		for ; float64(sent) < time.Since(began).Seconds()*rate; sent += len(datagram) {
			_, _ = conn.Write(datagram) // nobody listens, so a few are refused
		}
	}
}
