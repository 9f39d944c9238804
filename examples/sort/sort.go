package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc64"
	"log/slog"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rma"
)

// This is a sample sort. Each request is one of its steps, and is complete in itself: the number of ranks may grow between two steps, and a
// worker may restart or do the shares of others.
type (
	// share is every Of-th line of the input, from line First on.
	share struct{ First, Of, Lines int }
	// peek makes a worker answer with a sample of a share.
	peek   struct{ Share share }
	sample struct{ Lines []string }
	// split makes it sort a share, and cut that before each splitter. It answers with the buckets.
	split struct {
		Share     share
		Splitters []string
	}
	buckets struct{ Refs []rma.Ref }
	// merge makes it fetch buckets. It answers with a Ref to the sorted whole.
	merge struct{ Refs []rma.Ref }
	// forget makes it release all that it has offered.
	forget struct{}
)

var (
	messageTypes = map[string]any{
		"peek": peek{}, "sample": sample{}, "split": split{}, "buckets": buckets{}, "merge": merge{}, "forget": forget{},
	}
	kinds = map[string]*actor.Props{"sorter": actor.PropsFromProducer(func() actor.Actor { return new(sorter) })}
	table = crc64.MakeTable(crc64.ISO)
)

// read stands for reading a share of the input.
func (s share) read() (lines []string) {
	for i := s.First; i < s.Lines; i += s.Of {
		lines = append(lines, fmt.Sprintln(crc64.Checksum(fmt.Append(nil, i), table)))
	}
	return lines
}

type sorter struct {
	releases []func() error // of its offers
}

// Receive implements actor.Actor.
func (s *sorter) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case peek:
		m.Share.Of *= m.Share.Lines/m.Share.Of/64 + 1
		c.Respond(sample{m.Share.read()})
	case split:
		var answer buckets
		rest := m.Share.read()
		slices.Sort(rest)
		for _, splitter := range m.Splitters {
			end, _ := slices.BinarySearch(rest, splitter)
			answer.Refs = append(answer.Refs, s.offer(c, rest[:end]))
			rest = rest[end:]
		}
		c.Respond(buckets{append(answer.Refs, s.offer(c, rest))})
	case merge:
		actors.Await(c, func(ctx context.Context) ([]string, error) {
			lines, err := fetch(ctx, actors.NodeOf(c), m.Refs)
			slices.Sort(lines)
			return lines, err
		}, func(lines []string, err error) {
			if err != nil {
				c.Respond(err)
				return
			}
			c.Respond(s.offer(c, lines))
		})
	case forget:
		var err error
		for _, release := range s.releases {
			err = errors.Join(err, release())
		}
		s.releases = nil
		c.Respond(err)
	}
}

func (s *sorter) offer(c actor.Context, lines []string) rma.Ref {
	ref, release, err := actors.Offer(c, []byte(strings.Join(lines, "")))
	if err != nil {
		panic(err) // the worker restarts, which ends its offers
	}
	s.releases = append(s.releases, release)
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

// sortLines sorts the input with the members that are live. A worker that leaves takes its buckets along, so the sort then begins again.
func sortLines(ctx context.Context, node *actors.Node, g *group.Group, total int, beforeShuffle func()) (sorted []string, err error) {
	for range 5 {
		if err := g.Wait(ctx, 1); err != nil {
			return nil, err
		}
		sorted, err = attempt(ctx, node, g, total, beforeShuffle)
		// The offers of a worker that is not live end with its actor.
		if _, err := group.AskAll[any](ctx, g, forget{}); err != nil {
			slog.Warn("not every worker has confirmed the release of its offers", "error", err)
		}
		if err == nil {
			break
		}
		slog.Warn("an attempt has failed", "error", err)
	}
	return sorted, err
}

func attempt(ctx context.Context, node *actors.Node, g *group.Group, total int, beforeShuffle func()) ([]string, error) {
	samples, err := doShares[sample](ctx, g, func(rank, size int) any { return peek{share{rank, size, total}} })
	if err != nil {
		return nil, err
	}
	bounds := splitters(samples)
	cut, err := doShares[buckets](ctx, g, func(rank, size int) any { return split{share{rank, size, total}, bounds} })
	if err != nil {
		return nil, err
	}
	beforeShuffle()
	runs, err := doShares[rma.Ref](ctx, g, func(rank, size int) any {
		var request merge
		for _, from := range cut {
			n := len(from.Refs)
			request.Refs = append(request.Refs, from.Refs[rank*n/size:(rank+1)*n/size]...)
		}
		return request
	})
	if err != nil {
		return nil, err
	}
	return fetch(ctx, node, runs)
}

// doShares returns the reply to each rank's request. The share of a rank that is vacant, or not live, goes to another member.
func doShares[R any](ctx context.Context, g *group.Group, request func(rank, size int) any) (replies []R, err error) {
	results, err := group.AskEach[R](ctx, g, request)
	if err != nil && !errors.As(err, new(group.Errors)) {
		return nil, err
	}
	for rank, result := range results {
		if errors.Is(result.Err, group.ErrNotLive) {
			result.Reply, result.Err = group.AskOne[R](ctx, g, request(rank, len(results)))
		}
		if result.Err != nil {
			return nil, fmt.Errorf("the share of rank %d: %w", rank, result.Err)
		}
		replies = append(replies, result.Reply)
	}
	return replies, nil
}

// splitters returns the lines that divide the samples into as many equal ranges.
func splitters(samples []sample) (chosen []string) {
	all := []string{""} // the input may be empty
	for _, s := range samples {
		all = append(all, s.Lines...)
	}
	slices.Sort(all)
	for i := 1; i < len(samples); i++ {
		chosen = append(chosen, all[i*len(all)/len(samples)])
	}
	return chosen
}

// verify compares the result with that of a local sort.
func verify(sorted []string, total int) (string, error) {
	if !slices.Equal(sorted, slices.Sorted(slices.Values(share{0, 1, total}.read()))) {
		return "", errors.New("the result is not the sorted input")
	}
	return fmt.Sprint(total, " lines are in order"), nil
}
