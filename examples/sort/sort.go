package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc64"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rma"
)

// This is a sample sort. Each request is one of its steps.
type (
	// load makes a worker read and sort its share of the lines. It answers with a sample of them.
	load   struct{ Lines int }
	sample struct{ Lines []string }
	// split makes it cut them before each splitter. It answers with one bucket for each rank.
	split   struct{ Splitters []string }
	buckets struct{ Refs []rma.Ref }
	// merge makes it fetch its bucket from every rank. It answers with a Ref to the sorted whole.
	merge struct{ Refs []rma.Ref }
)

var (
	messageTypes = map[string]any{"load": load{}, "sample": sample{}, "split": split{}, "buckets": buckets{}, "merge": merge{}}
	// The store tells each worker its rank. Nothing is broadcast, so it needs no room.
	kinds = map[string]*actor.Props{
		"sorter": group.NewStore(actors.PoolConfig{}).Kind(actor.PropsFromProducer(func() actor.Actor { return new(sorter) })),
	}
	table = crc64.MakeTable(crc64.ISO)
)

// read stands for reading every step-th line of the input.
func read(first, step, total int) (lines []string) {
	for i := first; i < total; i += step {
		lines = append(lines, fmt.Sprintln(crc64.Checksum(fmt.Append(nil, i), table)))
	}
	return lines
}

type sorter struct {
	group.Joined
	lines []string
}

// Receive implements actor.Actor. What it offers lasts until the group stops it.
func (s *sorter) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case group.Joined:
		s.Joined = m
	case load:
		s.lines = read(s.Rank, s.Size, m.Lines)
		slices.Sort(s.lines)
		var answer sample
		for i := 0; i < len(s.lines); i += len(s.lines)/64 + 1 {
			answer.Lines = append(answer.Lines, s.lines[i])
		}
		c.Respond(answer)
	case split:
		var answer buckets
		rest := s.lines
		for _, splitter := range m.Splitters {
			end, _ := slices.BinarySearch(rest, splitter)
			answer.Refs, rest = append(answer.Refs, offer(c, rest[:end])), rest[end:]
		}
		c.Respond(buckets{append(answer.Refs, offer(c, rest))})
	case merge:
		actors.Await(c, func(ctx context.Context) ([]string, error) { return fetch(ctx, actors.NodeOf(c), m.Refs) },
			func(lines []string, err error) {
				if slices.Sort(lines); err != nil {
					c.Respond(err)
				} else {
					c.Respond(offer(c, lines))
				}
			})
	}
}

func offer(c actor.Context, lines []string) rma.Ref {
	ref, _, err := actors.Offer(c, []byte(strings.Join(lines, "")))
	if err != nil {
		panic(err) // the group restarts the worker
	}
	return ref
}

// fetch returns the lines of the refs, in their order.
func fetch(ctx context.Context, node *actors.Node, refs []rma.Ref) (lines []string, err error) {
	for _, ref := range refs {
		text := make([]byte, ref.Len())
		if err := node.Get(ctx, ref, 0, text); err != nil {
			return nil, err
		}
		lines = slices.AppendSeq(lines, strings.Lines(string(text)))
	}
	return lines, nil
}

// sortLines sorts the input on the nodes. A worker that fails loses its buckets, so the sort begins again once the group has restarted it.
func sortLines(node *actors.Node, addresses []string, total int, beforeFirstShuffle func()) (sorted []string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	g, err := group.Start(node, group.Config{Kind: "sorter", Addresses: addresses})
	if err != nil {
		return nil, err
	}
	for range 5 {
		if err = g.Wait(ctx, len(addresses)); err == nil {
			sorted, err = attempt(ctx, node, g, total, beforeFirstShuffle)
		}
		if beforeFirstShuffle = func() {}; err == nil {
			break
		}
		fmt.Printf("an attempt has failed: %.120v\n", err)
	}
	return sorted, errors.Join(err, g.Stop(ctx))
}

func attempt(ctx context.Context, node *actors.Node, g *group.Group, total int, beforeShuffle func()) ([]string, error) {
	samples, err := group.AskAll[sample](ctx, g, load{total})
	if err != nil {
		return nil, err
	}
	cut, err := group.AskAll[buckets](ctx, g, split{splitters(samples)})
	if err != nil {
		return nil, err
	}
	beforeShuffle()
	merged, err := group.AskEach[rma.Ref](ctx, g, func(rank, _ int) any {
		var request merge
		for _, from := range cut {
			request.Refs = append(request.Refs, from.Reply.Refs[rank])
		}
		return request
	})
	if err != nil {
		return nil, err
	}
	var runs []rma.Ref
	for _, result := range merged {
		runs = append(runs, result.Reply)
	}
	return fetch(ctx, node, runs)
}

// splitters returns the lines that divide the samples into one equal range for each rank.
func splitters(samples []group.Result[sample]) (chosen []string) {
	all := []string{""} // the input may be empty
	for _, result := range samples {
		all = append(all, result.Reply.Lines...)
	}
	slices.Sort(all)
	for rank := 1; rank < len(samples); rank++ {
		chosen = append(chosen, all[rank*len(all)/len(samples)])
	}
	return chosen
}

// verify compares the result with that of a local sort.
func verify(sorted []string, total int) (string, error) {
	if !slices.Equal(sorted, slices.Sorted(slices.Values(read(0, 1, total)))) {
		return "", errors.New("the result is not the sorted input")
	}
	return fmt.Sprint(total, " lines are in order"), nil
}
