package main

import (
	"context"
	"flag"
	"slices"
	"time"

	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

// maxResent is the part of the bytes that healthy hosts may send twice.
const maxResent = 0.02

// resends is what a node has sent twice, and how many connections it has lost. Both ends count those.
type resends struct{ Bytes, Lost uint64 }

const (
	partsCommand   nodeproc.Command[int, rma.Ref]             = "parts"   // to a region of so many bytes
	scatterCommand nodeproc.Command[[]rma.Ref, nodeproc.None] = "scatter" // fills all these regions at once
	resendsCommand nodeproc.Command[nodeproc.None, resends]   = "resends"
)

func serveExchange(n node) {
	partsCommand.Handle(n.commands, func(size int) (rma.Ref, error) {
		return n.Ref(must(n.Register(make([]byte, size), rma.RemoteWrite))), nil
	})
	scatterCommand.Handle(n.commands, func(refs []rma.Ref) (nodeproc.None, error) {
		data := make([]byte, refs[0].Len())
		return nodeproc.None{}, attempt(func() {
			together(len(refs), func(i int) int { return must(0, n.Put(context.Background(), refs[i], 0, data)) })
		})
	})
	resendsCommand.Handle(n.commands, func(nodeproc.None) (resends, error) {
		totals := n.Snapshot().Totals
		return resends{totals.MessageCopyBytes + totals.ReroutedBytes, totals.Retired}, nil
	})
}

func resendsSuite() func(*report) {
	hosts := flag.Int("hosts", 8, "the number of hosts, from 3 to 200")
	mbit := flag.Int("mbit", 25, "the rate of each NIC in Mbit/s")
	size := flag.Int("size", 16<<20, "the bytes that each host receives")
	return func(r *report) {
		requireUsage(*hosts >= 3 && *hosts <= 200 && *mbit > 0 && *size >= *hosts*smallSize,
			"-hosts must be from 3 to 200, -mbit positive, and -size at least 4096 for each host")
		rate := uint64(*mbit) * 1e6 / 8
		check := func(name string, receivers int, transfer func(*fabric) time.Duration) {
			r.run(name, func() {
				s := newFabricOf(*hosts-1, rate)
				defer s.close()
				s.startGroup(*size)
				took, sum := transfer(s), resends{}
				for _, p := range s.nodes {
					one := call(p, resendsCommand, nodeproc.None{})
					sum = resends{sum.Bytes + one.Bytes, sum.Lost + one.Lost}
				}
				part := float64(sum.Bytes) / float64(receivers**size)
				r.expect(part < maxResent && sum.Lost == 0,
					"%.2f %% sent twice (limit %.0f), %d connections lost; %.2f times the ideal time",
					100*part, 100*maxResent, (sum.Lost+1)/2, took.Seconds()*float64(nics*rate)/float64(*size))
			})
		}
		check("broadcast", *hosts-1, func(s *fabric) time.Duration { return s.broadcast(broadcastCheck{}, 0) })
		check("all-to-all", *hosts, func(s *fabric) time.Duration { return s.allToAll(*size / (*hosts - 1)) })
	}
}

// allToAll returns the time in which each host puts so many bytes to each of the others.
func (s *fabric) allToAll(part int) time.Duration {
	var refs []rma.Ref
	for _, p := range s.nodes {
		refs = append(refs, call(p, partsCommand, part))
	}
	began := time.Now()
	together(len(refs), func(i int) nodeproc.None {
		return call(s.nodes[i], scatterCommand, slices.Concat(refs[i+1:], refs[:i]))
	})
	return time.Since(began)
}
