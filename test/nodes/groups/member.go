package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
)

func nodeNumber(n *actors.Node) byte { return nodeNumberOf(n.Address()) }

func nodeNumberOf(address string) (number byte) {
	_, _ = fmt.Sscanf(address, "node%d-", &number) // actorstest names its nodes so
	return number
}

// content describes a broadcast. A bad one makes the members panic.
type content struct {
	id   uint32
	size int
	bad  bool
}

func (c content) message() []byte {
	message := binary.BigEndian.AppendUint32(request(c.id), uint32(c.size))
	if c.bad {
		return append(message, 1)
	}
	return message
}

func contentOf(v *group.Version) content {
	message := v.Message.([]byte)
	return content{binary.BigEndian.Uint32(message), int(binary.BigEndian.Uint32(message[4:])), len(message) > 8}
}

// data has no zero byte, and a period that is no multiple of a piece.
func (c content) data() []byte {
	period := make([]byte, 251)
	for i := range period {
		period[i] = byte((i+int(c.id))%251) + 1
	}
	return bytes.Repeat(period, c.size/len(period)+1)[:c.size]
}

// member checks each version, also when the next one comes and when it stops. It answers a call with its rank, and its version's number and
// size.
type member struct {
	*world
	rank    int
	version *group.Version
}

func (m *member) verify() {
	if v := m.version; v != nil {
		c := contentOf(v)
		want := c.data()
		m.check(c.id > 0 && len(v.Data) == 2 && bytes.Equal(v.Data[0], want[:c.size/3]) && bytes.Equal(v.Data[1], want[c.size/3:]),
			"rank %d has a copy that differs from broadcast %d", m.rank, c.id)
	}
}

// Receive implements actor.Actor.
func (m *member) Receive(c actor.Context) {
	received, keep := translate(c.Message())
	switch message := received.(type) {
	case *actor.Started:
		if m.slowStart.Load() {
			m.members.setStarting(c.Self(), actors.NodeOf(c))
			time.Sleep(2 * time.Second)
			m.members.setStarting(c.Self(), nil)
		}
		if m.dependencyAway.Load() {
			panic("a dependency is away")
		}
	case group.Joined:
		m.rank = message.Rank
		m.members.enter(m, actors.NodeOf(c))
	case *actor.Stopped:
		m.verify()
		m.members.enter(m, nil)
	case *group.Version:
		m.check(m.version == nil || m.version.Number < message.Number, "rank %d got version %d out of order", m.rank, message.Number)
		m.verify()
		if contentOf(message).bad {
			panic("a bad version")
		}
		m.version = message
		m.verify()
		m.keep(message, keep)
		m.members.ran(contentOf(message).id, m.rank)
	case []byte:
		m.serve(c, message)
	}
}

func (m *member) serve(c actor.Context, request []byte) {
	switch string(request) {
	case "panic":
		panic("as asked")
	case "exit":
		c.Stop(c.Self())
	case "sleep":
		time.Sleep(2 * time.Second)
	case "later":
		actors.Await(c, func(context.Context) (any, error) {
			time.Sleep(100 * time.Millisecond)
			return nil, nil
		}, func(any, error) { c.Respond(nil) })
	default:
		id := binary.BigEndian.Uint32(request)
		m.check(m.members.ran(id, m.rank) == 1, "call %d has run twice at rank %d", id, m.rank)
		var number, size uint32
		if m.version != nil {
			number, size = uint32(m.version.Number), uint32(contentOf(m.version).size)
		}
		c.Respond(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32([]byte{byte(m.rank)}, number), size))
	}
}

const anyRank = -1

// run is a call or broadcast at one rank, or at anyRank.
type run struct {
	id   uint32
	rank int
}

// ledger records what the members have done, and what their callers were told.
type ledger struct {
	mu        sync.Mutex
	running   map[*member]*actors.Node
	starting  map[string]*actors.Node // by PID, while it handles Started
	killed    map[*actors.Node]bool
	counts    map[run]int
	forbidden map[run]error
	single    []uint32
}

func newLedger() *ledger {
	return &ledger{running: map[*member]*actors.Node{}, starting: map[string]*actors.Node{}, killed: map[*actors.Node]bool{},
		counts: map[run]int{}, forbidden: map[run]error{}}
}

func (l *ledger) setStarting(pid *actor.PID, node *actors.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.starting[pid.Address+pid.Id] = node
}

func (l *ledger) isStarting(pid *actor.PID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	node := l.starting[pid.Address+pid.Id]
	return node != nil && !l.killed[node]
}

// live counts the members that are running on nodes that have not been killed.
func (l *ledger) live() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, node := range l.running {
		if node != nil && !l.killed[node] {
			n++
		}
	}
	return n
}

// enter records that a member runs on a node, or with nil that it has stopped.
func (l *ledger) enter(m *member, node *actors.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running[m] = node
}

// forget exempts the members of a node that is killed from stopping.
func (l *ledger) forget(node *actors.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.killed[node] = true
}

func (l *ledger) ran(id uint32, rank int) (times int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[run{id, anyRank}]++
	l.counts[run{id, rank}]++
	return l.counts[run{id, rank}]
}

func (l *ledger) runs(id uint32, rank int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts[run{id, rank}]
}

func (l *ledger) forbid(id uint32, rank int, told error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forbidden[run{id, rank}] = told
}

func (l *ledger) limitToOne(id uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.single = append(l.single, id)
}

func (l *ledger) checkEnd(w *world) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for m, node := range l.running {
		w.check(node == nil || l.killed[node], "rank %d is still running after the group's end", m.rank)
	}
	for r, told := range l.forbidden {
		w.check(l.counts[r] == 0, "%d has run at rank %d, although its caller was told: %v", r.id, r.rank, told)
	}
	for _, id := range l.single {
		w.check(l.counts[run{id, anyRank}] <= 1, "AskOne %d has run twice", id)
	}
}
