package main

import (
	"errors"
	"fmt"
	"math"
	"time"

	"railyard/rail"
	"railyard/snapshot"
	"railyard/wire"
)

// synthetic generates the snapshots of a node that does not exist.
type synthetic struct {
	peers, rails, members int
	began                 time.Time
}

func (m *synthetic) snapshot() snapshot.Node {
	now := time.Now()
	passed := now.Sub(m.began).Seconds()
	n := snapshot.Node{At: now, Started: m.began, Name: nodeName, Address: "127.0.0.1:7400", Incarnation: "1", Version: "test",
		Listening: []string{"127.0.0.1:7400"}, Endpoints: []snapshot.Endpoint{}, Events: []snapshot.Event{},
		Failovers: []snapshot.Failover{}}
	n.Totals.Puts, n.Totals.Gets, n.Totals.Messages = times(passed), times(passed), times(passed)
	n.Totals.MessagesSent, n.Totals.MessagesReceived = uint64(1000*passed)*uint64(m.peers), uint64(900*passed)*uint64(m.peers)
	for p := range m.peers {
		host := fmt.Sprintf("%d.%d:7400", p/250, p%250+1)
		e := snapshot.Endpoint{Peer: "10.0." + host, Name: fmt.Sprintf("node-%03d", p), Window: 64 << 20, UnderWay: uint64(p) << 18,
			MessagesSent: uint64(1000 * passed), MessagesReceived: uint64(900 * passed), Rails: []snapshot.Rail{}}
		for i := range m.rails {
			phase := float64(i + p)
			carried := uint64(1e6 * (2*passed + 5*math.Cos(phase) - 5*math.Cos(passed/5+phase))) // 1 to 3 MB/s
			r := snapshot.Rail{ID: uint32(i), Kind: "tcp", Local: fmt.Sprintf("10.%d.0.1:7400", i+1),
				Remote: fmt.Sprintf("10.%d.%s", i+1, host), State: rail.Up, Generation: 3, Weight: 1, Rate: 1.25e9,
				RoundTrip: int64(120 + 30*i), InFlight: 65536, Since: int64(passed * 1000), BytesOut: carried, BytesIn: carried / 3}
			if p%40 == 7 && i == 1 {
				r.State, r.Reason, r.Weight = rail.Down, "no answer for 120 ms", 0
			}
			n.Totals.BytesOut += r.BytesOut
			n.Totals.BytesIn += r.BytesIn
			e.Rails = append(e.Rails, r)
		}
		n.Endpoints = append(n.Endpoints, e)
	}
	if m.members > 1 {
		m.addCluster(&n)
	}
	return n
}

// addCluster adds members and kinds of grains, with names that the page must show as text. The last two members are not up.
func (m *synthetic) addCluster(n *snapshot.Node) {
	for i := range m.members {
		address := fmt.Sprintf("10.0.0.%d:7400", i+1)
		n.Members = append(n.Members, snapshot.Member{Address: address, ID: address, State: snapshot.MemberUp, Since: m.began})
	}
	n.Members[m.members-2].State = snapshot.MemberLeaving
	n.Members[m.members-1].State = snapshot.MemberSilent
	n.Members[m.members-1].Address = "<img src=x>\x1b[2J\xff"
	n.Grains = []snapshot.GrainKind{{Kind: "<script>\u202e\xfe", Running: 1}, {Kind: "<script>\u202e\xff", Running: 2}}
	n.Topics = snapshot.Topics{Running: 2, Subscribers: 30, Lag: 400, LagTopic: "<script>\u202e\xfe", Gaps: 5}
}

// publishEvents publishes a failure for each rail that is down, and a failure and return for one more.
func (m *synthetic) publishEvents(events *rail.Events) {
	for _, e := range m.snapshot().Endpoints {
		for _, r := range e.Rails {
			if r.Working() && (e.Name != "node-001" || r.ID > 0) {
				continue
			}
			lost := rail.Event{Kind: rail.RailDown, Peer: e.Peer, Rail: wire.RailID(r.ID), Local: r.Local, Remote: r.Remote, Generation: 2,
				At: m.began, Cause: errors.New("no answer for 120 ms"), InFlight: 1 << 20}
			settled := lost
			settled.Kind, settled.Rerouted, settled.Gap = rail.RailRetired, 812_345, 131*time.Millisecond
			events.Publish(lost)
			events.Publish(settled)
			if r.Working() {
				back := lost
				back.Kind, back.Cause, back.Generation, back.Outage = rail.RailRejoined, nil, 3, 2204*time.Millisecond
				events.Publish(back)
			}
		}
	}
}

func times(passed float64) snapshot.Times {
	t := snapshot.Times{Buckets: make([]uint64, 24)}
	t.Buckets[8], t.Buckets[12] = uint64(500*passed), uint64(10*passed)
	return t
}

// nodeName has a bidirectional and a C1 control, which the page must spell out.
const nodeName = "north\u202e\u009b"
