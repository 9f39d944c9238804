package session

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// targetQueues queues large messages on one lane, without credit or placeholders.
type targetQueues struct {
	s *Session
	g *Generation
}

func newTargetQueues(t testing.TB) targetQueues {
	p := newPair(t, newTable())
	return targetQueues{s: p.s[0], g: p.g[0]}
}

func (q targetQueues) send(target string, size int) *Op {
	m := ownMessage{target: Inline(target), payload: endless[:size]}
	o := newLargeOp(q.s.now, q.s.ops.nextID(), &m, false)
	q.s.pacer.addLarge(m.target, size)
	q.s.large.joinTargetQueue(o)
	o.enterQueue(q.g)
	q.g.queue.addOp(o)
	return o
}

// take plans all of the message whose turn it is.
func (q targetQueues) take() *planned {
	o, f := q.g.queue.bulk.next(q.g)
	e := &planned{op: o, bytes: uint32(o.take(uint64(o.size())).n)}
	e.turn = q.g.queue.bulk.charge(q.g, f, e.bytes)
	q.g.queue.bulk.endPlan()
	return e
}

func (q targetQueues) finishNext() *Op {
	e := q.take()
	q.g.queue.bulk.noteWritten(e)
	q.s.pacer.removeLarge(e.op.message().placeholder.target, e.op.size(), 0)
	q.s.large.leaveTargetQueue(e.op)
	return e.op
}

func TestMessagesToOneActorAreSentInOrderWhileTheyChangeFlows(t *testing.T) {
	q, r := newTargetQueues(t), rand.New(rand.NewPCG(1, 2))
	queued := make(map[string][]*Op)
	send := func() {
		target := strconv.Itoa(r.IntN(8))
		queued[target] = append(queued[target], q.send(target, 40<<10<<r.IntN(8)))
	}
	finish := func() {
		o := q.finishNext()
		target := o.message().placeholder.target.S
		require.Same(t, queued[target][0], o)
		queued[target] = queued[target][1:]
	}
	for range 5000 {
		switch step := r.IntN(5); {
		case step < 2 || q.g.queue.bulk.len() == 0:
			send()
		case step < 4:
			finish()
		default: // a message is sent during a write, of which the transport takes nothing
			e := q.take()
			send()
			q.g.queue.bulk.refund(e)
			e.op.giveBack(span{n: uint64(e.bytes)})
			e.op.enterQueue(q.g)
			q.g.queue.returnOp(e.op)
			finish()
		}
	}
	for q.g.queue.bulk.len() > 0 {
		finish()
	}
	require.Empty(t, slices.Concat(slices.Collect(maps.Values(queued))...))
	require.Empty(t, q.s.large.targetQueues)
	require.Empty(t, q.g.queue.bulk.ages)
}

func TestATargetQueueNearAPowerOfTwoKeepsItsFlow(t *testing.T) {
	q := newTargetQueues(t)
	for range 16 {
		q.send("a", lineupChunk)
	}
	key := q.send("a", lineupChunk).flowKey()
	require.Equal(t, flowKey{sizeBits: 21, several: true}, key)
	for range 2 {
		q.finishNext()
	}
	require.Equal(t, key, q.send("a", lineupChunk).flowKey(), "at 1 MiB")
	for range 9 {
		q.finishNext()
	}
	require.Equal(t, flowKey{sizeBits: 19, several: true}, q.send("a", lineupChunk).flowKey(), "at 512 KiB")
}

func TestARefundGoesToTheFlowThatPaid(t *testing.T) {
	q := newTargetQueues(t)
	paid := q.send("a", lineupChunk).flowKey()
	e := q.take()
	moved := q.send("a", lineupChunk).flowKey()
	bulk := &q.g.queue.bulk
	due := bulk.byKey[moved].due
	bulk.refund(e)
	require.Equal(t, []uint64{0, due}, []uint64{bulk.byKey[paid].due, bulk.byKey[moved].due})
}

// BenchmarkSendToTargetQueues sends a large message while so many are queued. 8,192 of them are a power of two in bytes.
func BenchmarkSendToTargetQueues(b *testing.B) {
	for _, c := range []struct{ messages, actors int }{{30, 1}, {30, 10}, {8192, 1}, {10000, 1}, {10000, 2}, {10000, 3333}} {
		b.Run(fmt.Sprint(c.messages, " messages to ", c.actors), func(b *testing.B) {
			q := newTargetQueues(b)
			sent := 0
			for b.Loop() {
				if sent >= c.messages {
					q.finishNext()
				}
				q.send(strconv.Itoa(sent%c.actors), lineupChunk+sent%3-1)
				if sent++; c.actors > 2 && sent == 2*c.messages { // in a steady state no message would move
					for q.g.queue.bulk.len() > 0 {
						q.finishNext()
					}
					sent = 0
				}
			}
		})
	}
}
