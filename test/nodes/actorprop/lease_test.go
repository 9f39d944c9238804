package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rma"
)

// poolLimit is small, so that each lease reuses the memory of the one before.
const poolLimit = 400 << 10

// leaseBook holds a program's pools. Only the test's goroutine uses it.
type leaseBook struct {
	pools map[*life]*actors.Pool
	count int
}

// lease is the history of one buffer. Every put to it writes its tag, so any other value but zero comes from another lease.
type lease struct {
	*actors.Buffer
	at    *life
	tag   byte
	began time.Time
	// closedToPuts is set once Seal or Release has returned.
	closedToPuts atomic.Bool
}

func (l *lease) String() string {
	return fmt.Sprintf("lease %d of %d bytes at node %d at %s", l.tag, l.Len(), l.at.Index, clock(l.began))
}

func (l *lease) holdsOnlyItsOwn(b []byte) bool {
	return bytes.Count(b, []byte{0})+bytes.Count(b, []byte{l.tag}) == len(b)
}

func (p *program) violates(bad bool, format string, args ...any) {
	if bad {
		p.locked(func() { p.fail(format, args...) })
	}
}

// newLease returns nil if the pool stays full.
func (p *program) newLease(at *life, size int, opts ...actors.LeaseOption) *lease {
	if p.leases.pools[at] == nil {
		pool, err := at.NewPool(actors.PoolConfig{Limit: poolLimit})
		require.NoError(p.t, err)
		p.leases.pools[at] = pool
	}
	buf, err := p.leases.pools[at].Lease(p.within(20*time.Millisecond), size, rma.RemoteRead|rma.RemoteWrite, opts...)
	if err != nil {
		require.ErrorIs(p.t, err, rma.ErrLimit)
		return nil
	}
	p.leases.count++
	return &lease{Buffer: buf, at: at, tag: byte(1 + p.leases.count%255), began: time.Now()}
}

func (p *program) leaseBuffer() { p.leaseBufferAt(p.running(-1)) }

// leaseBufferAt has nodes put to and get from a buffer while it ends in one of all ways, and then watches the memory's next user.
func (p *program) leaseBufferAt(at *life) {
	fate, ownerNode := pick(p, "release", "release", "seal", "time", "stop", "restart"), at
	if fate == "stop" {
		ownerNode = p.running(-1)
	}
	owner := ownerNode.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(crash); ok {
			panic("the owner fails")
		}
	}))
	pause, size := pick(p, 0, time.Millisecond, 6*time.Millisecond, 30*time.Millisecond), pick(p, 8, 4<<10, 100<<10, 300<<10)
	option := map[string]actors.LeaseOption{
		"time": actors.ExpiresAfter(pause), "stop": actors.OwnedBy(ownerNode.PID(owner.Id)), "restart": actors.OwnedBy(owner),
	}[fate]
	l := p.newLease(at, size, option)
	if l == nil {
		return
	}
	for range 1 + p.rng.IntN(4) {
		p.access(l, p.running(-1))
	}
	time.Sleep(pause)
	switch fate {
	case "seal":
		p.seal(l)
		fallthrough
	case "release":
		require.NoError(p.t, l.Release())
		l.closedToPuts.Store(true)
	case "stop":
		ownerNode.System.Root.Stop(owner)
	case "restart":
		at.System.Root.Send(owner, crash{})
	}
	p.access(l, p.running(-1))
	p.nextUser(at, size)
}

// access starts a put or get on a part of the buffer, with a deadline that may cancel it.
func (p *program) access(l *lease, from *life) {
	offset := p.rng.IntN(l.Len()/2 + 1)
	ref, err := l.Ref().Slice(offset, l.Len()-offset)
	require.NoError(p.t, err)
	put, vectored, late := p.rng.IntN(3) > 0, p.rng.IntN(3) == 0, l.closedToPuts.Load()
	ctx, data := p.within(pick(p, p.shortDeadline(), 2*outageLimit)), make([]byte, ref.Len())
	pieces := []rma.Piece{{Data: data}}
	if half := len(data) / 2; vectored {
		pieces = []rma.Piece{{Offset: uint64(half), Data: data[half:]}, {Data: data[:half]}}
	}
	p.jobs.Add(1)
	go func() {
		defer p.jobs.Add(-1)
		var err error
		if put {
			copy(data, bytes.Repeat([]byte{l.tag}, len(data)))
			err = from.PutV(ctx, ref, pieces)
			p.violates(err == nil && late, "a put succeeded after %v was sealed or released", l)
		} else {
			err = from.GetV(ctx, ref, pieces)
			p.violates(!l.holdsOnlyItsOwn(data), "a get from %v read another lease's bytes: %v", l, err)
		}
		expected := err == nil || errors.Is(err, rma.ErrRevoked) || errors.Is(err, context.DeadlineExceeded) || late && errors.Is(err, rma.ErrRights)
		p.locked(func() {
			if !expected && !p.faulted(l.began.Add(-noticed), hard, from.Index, l.at.Index) {
				p.fail("an operation of node %d on %v failed without a fault: %v", from.Index, l, err)
			}
		})
	}()
}

func (p *program) seal(l *lease) {
	require.NoError(p.t, l.Seal())
	l.closedToPuts.Store(true)
	sealed := bytes.Clone(l.Bytes())
	p.violates(!l.holdsOnlyItsOwn(sealed), "%v holds another lease's bytes", l)
	p.access(l, p.running(-1))
	time.Sleep(10 * time.Millisecond)
	p.violates(!bytes.Equal(sealed, l.Bytes()), "%v was written after Seal", l)
}

// nextUser holds a buffer whose Ref no one has, for long enough that the puts of a cut or partition may arrive.
func (p *program) nextUser(at *life, size int) {
	l := p.newLease(at, size)
	if l == nil {
		return
	}
	p.jobs.Add(1)
	time.AfterFunc(pick(p, 20*time.Millisecond, 20*time.Millisecond, 2*time.Second), func() {
		defer p.jobs.Add(-1)
		p.violates(bytes.Count(l.Bytes(), []byte{0}) != size, "a write reached %v, whose Ref no one has", l)
		p.violates(l.Release() != nil, "%v cannot be released", l)
	})
}

// openLease describes a running node's pool that is not empty, or returns "".
func (p *program) openLease() string {
	for _, l := range p.lives {
		if pool := p.leases.pools[l]; pool != nil && pool.Stats() != (actors.PoolStats{Limit: poolLimit}) {
			return fmt.Sprintf("the pool of node %d is not empty: %+v", l.Index, pool.Stats())
		}
	}
	return ""
}
