package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rma"
)

// This file is the application. A round has three steps, and the owner begins each when all members have finished the one before.
// Members only read each other's memory, so a late transfer of a round that has failed cannot spoil the next.
type (
	// prepare makes a member compute its input. The reply is its peer.
	prepare struct{ Round, Count int }
	// reduce makes a member add up its part of all inputs, and gather makes it fetch the other parts of the sum. Both reply with a digest.
	reduce step
	gather step

	step struct {
		Attempt, Place int // Place is the member's index in Roster
		Roster         []peer
	}
	peer struct {
		Rank        int
		Input, Sums rma.Ref
	}
	digest struct{ Sum uint32 }
)

var messageTypes = map[string]any{"prepare": prepare{}, "reduce": reduce{}, "gather": gather{}, "peer": peer{}, "digest": digest{}}

// input stands for a gradient. Its values are inexact fractions, so their sum depends on the order in which they are added.
func input(round, rank, i int) float32 { return 1 / float32(1+(round*7+rank*13+i)%1021) }

func bytesOf(values []float32) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(values))), 4*len(values))
}

func memberKind() *actor.Props {
	props := actor.PropsFromProducer(func() actor.Actor { return &member{busy: make(chan struct{}, 1)} })
	return group.NewStore(actors.PoolConfig{Limit: 1 << 20}).Kind(props)
}

type member struct {
	rank int

	busy chan struct{} // holds a token during each step, since one that the owner has given up may still be running
	// Owner of the rest: the holder of that token.
	attempt            int
	input, sums, parts []float32
	regions            []*rma.Region
}

// Receive implements actor.Actor.
func (m *member) Receive(c actor.Context) {
	node := actors.NodeOf(c)
	switch request := c.Message().(type) {
	case group.Joined:
		m.rank = request.Rank
	case prepare:
		answer(c, m.busy, func(context.Context) (peer, error) { return m.prepare(node, request) })
	case reduce:
		answer(c, m.busy, func(ctx context.Context) (digest, error) { return digest{}, m.reduce(ctx, node, step(request)) })
	case gather:
		answer(c, m.busy, func(ctx context.Context) (digest, error) { return m.gather(ctx, node, step(request)) })
	case *actor.Stopped:
		go func() {
			m.busy <- struct{}{}
			m.revoke()
		}()
	}
}

// answer runs work outside the actor, in its turn, and replies with its result.
func answer[R any](c actor.Context, busy chan struct{}, work func(context.Context) (R, error)) {
	inTurn := func(ctx context.Context) (reply R, err error) {
		select {
		case busy <- struct{}{}:
			defer func() { <-busy }()
			return work(actors.FailFast(ctx))
		case <-ctx.Done():
			return reply, ctx.Err()
		}
	}
	actors.Await(c, inTurn, func(reply R, err error) {
		if err != nil {
			c.Respond(err)
		} else {
			c.Respond(reply)
		}
	})
}

func (m *member) prepare(node *actors.Node, p prepare) (peer, error) {
	if len(m.input) != p.Count {
		m.revoke()
		input, sums := make([]float32, p.Count), make([]float32, p.Count)
		for _, values := range [][]float32{input, sums} {
			region, err := node.Register(bytesOf(values), rma.RemoteRead)
			if err != nil {
				return peer{}, err
			}
			m.regions = append(m.regions, region)
		}
		m.input, m.sums = input, sums
	}
	for i := range m.input {
		m.input[i] = input(p.Round, m.rank, i)
	}
	return peer{m.rank, node.Ref(m.regions[0]), node.Ref(m.regions[1])}, nil
}

func (m *member) revoke() {
	for _, region := range m.regions {
		_ = region.Revoke() // the memory is not used again
	}
	m.input, m.regions = nil, nil
}

// part returns the bounds of the values that the member at a place adds up.
func (m *member) part(s step, place int) (first, end int) {
	return len(m.input) * place / len(s.Roster), len(m.input) * (place + 1) / len(s.Roster)
}

// fetch calls get for each member of the roster in turn. Each member begins with itself, so that each has one reader at a time.
func (m *member) fetch(s step, get func(place int, from peer) error) error {
	if s.Attempt < m.attempt {
		return errors.New("a later attempt has begun")
	}
	m.attempt = s.Attempt
	for i := range s.Roster {
		place := (s.Place + i) % len(s.Roster)
		if err := get(place, s.Roster[place]); err != nil {
			return err
		}
	}
	return nil
}

// reduce adds in the order of the roster. Only one member adds each value, so all get the same bits.
func (m *member) reduce(ctx context.Context, node *actors.Node, s step) error {
	first, end := m.part(s, s.Place)
	n := end - first
	if len(m.parts) < n*len(s.Roster) {
		m.parts = make([]float32, n*len(s.Roster))
	}
	err := m.fetch(s, func(place int, from peer) error {
		return node.Get(ctx, from.Input, uint64(4*first), bytesOf(m.parts[place*n:][:n]))
	})
	if err != nil {
		return err
	}
	sums := m.sums[first:end]
	clear(sums)
	for place := range s.Roster {
		for i, value := range m.parts[place*n:][:n] {
			sums[i] += value
		}
	}
	return nil
}

func (m *member) gather(ctx context.Context, node *actors.Node, s step) (digest, error) {
	err := m.fetch(s, func(place int, from peer) error {
		if place == s.Place {
			return nil
		}
		first, end := m.part(s, place)
		return node.Get(ctx, from.Sums, uint64(4*first), bytesOf(m.sums[first:end]))
	})
	return digest{crc32.ChecksumIEEE(bytesOf(m.sums))}, err
}

// owner leads the rounds of a group.
type owner struct {
	node     *actors.Node
	group    *group.Group
	count    int // the values in each input
	attempts int
}

var errWrongSum = errors.New("a member has a wrong sum")

// enlist makes the live members compute their inputs, and returns those that have.
func (o *owner) enlist(ctx context.Context, round int) (roster []peer, err error) {
	results, err := group.AskAll[peer](ctx, o.group, prepare{round, o.count})
	for _, result := range results {
		if result.Err == nil {
			roster = append(roster, result.Reply)
		}
	}
	if roster == nil {
		return nil, fmt.Errorf("no member is left: %w", err)
	}
	return roster, nil
}

// allReduce gives each member of a roster the sum of their inputs, and returns the digests of these. It fails as soon as one member does.
func (o *owner) allReduce(ctx context.Context, roster []peer) ([]digest, error) {
	o.attempts++
	if _, err := o.ask(ctx, roster, func(s step) any { return reduce(s) }); err != nil {
		return nil, err
	}
	return o.ask(ctx, roster, func(s step) any { return gather(s) })
}

func (o *owner) ask(ctx context.Context, roster []peer, request func(step) any) ([]digest, error) {
	ctx, fail := context.WithCancelCause(actors.FailFast(ctx))
	defer fail(nil)
	members, replies := o.group.Members(), make([]digest, len(roster))
	var calls sync.WaitGroup
	for place, p := range roster {
		calls.Go(func() {
			err := group.ErrNotLive
			if pid := members[p.Rank].PID; pid != nil {
				replies[place], err = actors.Ask[digest](ctx, o.node, pid, request(step{o.attempts, place, roster}))
			}
			if err != nil {
				fail(fmt.Errorf("rank %d: %w", p.Rank, err))
			}
		})
	}
	calls.Wait()
	return replies, context.Cause(ctx)
}

// check computes the sum of a round again, and compares it with that of each member.
func (o *owner) check(round int, roster []peer, digests []digest) error {
	sums := make([]float32, o.count)
	for _, p := range roster {
		for i := range sums {
			sums[i] += input(round, p.Rank, i)
		}
	}
	want := digest{crc32.ChecksumIEEE(bytesOf(sums))}
	for place, got := range digests {
		if got != want {
			return fmt.Errorf("rank %d: %w", roster[place].Rank, errWrongSum)
		}
	}
	return nil
}
