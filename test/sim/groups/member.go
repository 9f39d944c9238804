package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
)

// quiet discards the nodes' warnings, unless they are traced.
type quiet struct{ testing.TB }

func (quiet) Output() io.Writer {
	if *tracing {
		return os.Stdout
	}
	return io.Discard
}

func nodeNumber(n *actors.Node) byte { return nodeNumberOf(n.Address()) }

func nodeNumberOf(address string) (number byte) {
	_, _ = fmt.Sscanf(address, "node%d-", &number) // actorstest names its nodes so
	return number
}

// content returns the data of a broadcast. No byte is zero, and the period is no multiple of a piece.
func content(id uint32, size int) []byte {
	period := make([]byte, 251)
	for i := range period {
		period[i] = byte((i+int(id))%251) + 1
	}
	return bytes.Repeat(period, size/len(period)+1)[:size]
}

// member checks each version, also when the next one comes and when it stops. It answers a call with its rank and its version's id.
type member struct {
	*world
	rank    int
	version *group.Version
}

func (m *member) verify() {
	if v := m.version; v != nil {
		id, size := binary.BigEndian.Uint32(v.Message.([]byte)), int(binary.BigEndian.Uint32(v.Message.([]byte)[4:]))
		want := content(id, size)
		m.check(id > 0 && len(v.Data) == 2 && bytes.Equal(v.Data[0], want[:size/3]) && bytes.Equal(v.Data[1], want[size/3:]),
			"rank %d has a copy that differs from broadcast %d", m.rank, id)
	}
}

// Receive implements actor.Actor.
func (m *member) Receive(c actor.Context) {
	switch message := c.Message().(type) {
	case group.Joined:
		m.rank = message.Rank
		m.members.enter(m, actors.NodeOf(c))
	case *actor.Stopped:
		m.verify()
		m.members.enter(m, nil)
	case *group.Version:
		m.check(m.version == nil || m.version.Number < message.Number, "rank %d got version %d out of order", m.rank, message.Number)
		m.verify()
		m.version = message
		m.verify()
		m.members.ran(binary.BigEndian.Uint32(message.Message.([]byte)), m.rank)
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
	default:
		id := binary.BigEndian.Uint32(request)
		m.check(m.members.ran(id, m.rank) == 1, "call %d has run twice at rank %d", id, m.rank)
		reply := []byte{byte(m.rank)}
		if m.version != nil {
			reply = append(reply, m.version.Message.([]byte)[:4]...)
		}
		c.Respond(reply)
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
	killed    map[*actors.Node]bool
	counts    map[run]int
	forbidden map[run]error
	single    []uint32
}

func newLedger() *ledger {
	return &ledger{running: map[*member]*actors.Node{}, killed: map[*actors.Node]bool{}, counts: map[run]int{}, forbidden: map[run]error{}}
}

// enter records that a member runs on a node, or with nil that it has stopped.
func (l *ledger) enter(m *member, node *actors.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running[m] = node
}

// forget excuses the members of a node that is killed from stopping.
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
