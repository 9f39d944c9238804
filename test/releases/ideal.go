package main

import (
	"slices"
	"time"

	"railyard/test/releases/internal/program"
)

// small is the largest message that must get through to a node whose memory budget is used up.
const small = 4 * program.KiB

// ideal is what a flow can expect from the program alone.
type ideal struct {
	// excuse is the exception that covers the flow, or "".
	excuse exception
	// healthy says that the flow's target and path work, and can carry it.
	healthy bool
	// backlog says that other messages queue at the target. The flow is then timed up to its arrival at the target's node.
	backlog bool
	// lossless is false for a flood of plain sends to a slow actor, which may outlast SendWait.
	lossless bool
	// slack is the delay that the flow may suffer once.
	slack time.Duration
	// bytes is the fair share of a flood, up to program.Horizon.
	bytes int
	// round is how long one round takes, at a fair share of everything that it uses.
	round time.Duration
	// shutdown is how long its node's Shutdown may take if stuck actors are all that it could wait for, and otherwise 0.
	shutdown time.Duration
}

// model computes ideals.
type model struct{ *program.Program }

func (m model) flows(keep func(*program.Flow) bool) (list []*program.Flow) {
	for i := range m.Flows {
		if keep(&m.Flows[i]) {
			list = append(list, &m.Flows[i])
		}
	}
	return list
}

func (m model) receiver(f *program.Flow) int { return m.Targets[f.To].Node }

// blocked reports whether a target leaves messages unprocessed for an unbounded time.
func blocked(t *program.Target) bool {
	return t.Behavior == program.Stuck || t.Behavior == program.Routed || t.Behavior == program.Waits
}

// service returns how long a target takes for a message, or 0 if it is fast or blocked.
func (m model) service(t *program.Target, size int) time.Duration {
	next := &m.Targets[t.Next]
	link := &m.Nodes[next.Node]
	switch t.Behavior {
	case program.Calls:
		return 2*link.Delay + program.Transfer(size, float64(link.Rate)) + next.Service(size)
	case program.Forwards:
		return program.Transfer(size, float64(link.Rate)) + next.Service(size)
	default:
		return t.Service(size)
	}
}

// piles reports whether a flow's messages can pile up at its target.
func (m model) piles(f *program.Flow) bool {
	t := &m.Targets[f.To]
	return blocked(t) || t.Behavior != program.Fast && t.Behavior != program.Pooled
}

// held returns how many bytes some flows can leave unprocessed, and at how many actors or stream readers.
func (m model) held(keep func(*program.Flow) bool) (bytes, holders int) {
	seen := make(map[[3]int]bool)
	for _, f := range m.flows(func(f *program.Flow) bool { return keep(f) && m.piles(f) }) {
		limit, holder, count := m.Window(), [3]int{f.To, f.Actor}, 1
		if f.Op == program.Stream {
			limit, holder[2] = m.StreamWindow(), f.From
		} else if f.Actor == program.Spread {
			count = m.Targets[f.To].Actors
		}
		bytes += min(f.Bytes(), limit)
		if !seen[holder] && f.Bytes() > small*f.Rounds {
			holders += count
		}
		seen[holder] = true
	}
	return bytes, holders
}

// share returns a flow's max-min fair part of a capacity in bytes per second, if all its rivals are active at once.
func share(capacity float64, f *program.Flow, rivals []*program.Flow) float64 {
	var demands []float64
	for _, r := range rivals {
		switch {
		case r == f:
		case r.Flood || !f.Flood:
			demands = append(demands, capacity)
		default:
			demands = append(demands, float64(r.Bytes())/(program.Horizon-f.Start).Seconds())
		}
	}
	slices.Sort(demands)
	for i, demand := range demands {
		capacity -= min(demand, capacity/float64(len(demands)-i+1))
	}
	return capacity
}

// acrossRestart is the ideal of calls to a server that restarts. None is lost, and one may wait for the drain and the next process.
func (m model) acrossRestart(f *program.Flow, server *program.Node) ideal {
	t := &m.Targets[f.To]
	if t.Behavior == program.Forwards {
		t = &m.Targets[t.Next]
	}
	id := ideal{healthy: true, lossless: true, round: 3*server.Delay + time.Duration(f.Burst)*t.Delay}
	drain := id.round
	if server.Polled {
		drain += min(program.ShutdownWait, server.Limit/2)
	}
	away := drain + server.Down + handshake*server.Delay
	if id.slack = grace + away; t.Behavior == program.Slow { // the calls that have waited arrive together
		waiting := int((grace + away) / f.Gap)
		id.slack += time.Duration(waiting) * t.Delay
	}
	return id
}

// inFlight returns how long the link takes for what a peer's flows can have in flight.
func (m model) inFlight(peer *program.Node) time.Duration {
	bytes := 0
	for _, f := range m.flows(func(f *program.Flow) bool { return m.Peer(f) == peer }) {
		bytes += f.Bytes()
	}
	return program.Transfer(min(bytes, m.Window()), float64(peer.Rate))
}

func (m model) ideal(f *program.Flow) ideal {
	if server := m.Restarting(f); server != nil {
		return m.acrossRestart(f, server)
	}
	t, peer, to := &m.Targets[f.To], m.Peer(f), m.receiver(f)
	atTarget := m.flows(func(r *program.Flow) bool {
		return r.To == f.To && (r == f || f.Op != program.Stream && r.Op != program.Stream)
	})
	onLink := m.flows(func(r *program.Flow) bool { return m.Peer(r) == peer })
	atNode := m.flows(func(r *program.Flow) bool { return m.receiver(r) == to && (r == f || r.Flood && !m.piles(r)) })
	flooded := slices.ContainsFunc(atTarget, func(r *program.Flow) bool { return r.Flood })
	id := ideal{backlog: blocked(t) || m.piles(f) && (flooded || len(atTarget) > t.Actors), lossless: true, slack: grace}
	if peer.Fate == program.Pauses {
		id.slack += program.Pause
	}
	if next := &m.Targets[t.Next]; t.Behavior == program.Forwards && next.Behavior == program.Stalls {
		return ideal{healthy: true, lossless: true, slack: grace + next.Delay, round: m.inFlight(peer)}
	}

	// Windows bound the bytes in flight. One actor may have half of a peer's, and all peers a quarter of the memory budget.
	trip := 2*peer.Delay + program.Transfer(f.Size, float64(peer.Rate))
	window := min(m.Window()/2, m.MaxMemory()/4/len(atNode))
	if f.Op == program.Stream {
		window = min(window, m.StreamWindow()/2)
	}
	rate := min(share(float64(peer.Rate), f, onLink), float64(max(window, f.Size))/trip.Seconds())
	service := m.service(t, f.Size)
	if service > 0 && (f.Flood || flooded) {
		rate = min(rate, share(float64(f.Size)/service.Seconds(), f, atTarget))
	}
	id.round = 2*peer.Delay + program.Transfer(f.Burst*(f.Size+f.Reply), rate)
	if f.Op == program.Flush || f.Op == program.Fence {
		id.round += 2*peer.Delay + m.inFlight(peer)
	}
	if peer.Fate == program.ShutsDown && t.Behavior == program.Stuck && len(m.flows(func(r *program.Flow) bool {
		return r.From == f.From && m.piles(r)
	})) == 1 {
		id.shutdown = program.ShutdownWait + m.inFlight(peer) + handshake*peer.Delay
	}
	if !id.backlog {
		id.round += time.Duration(f.Burst) * service
	}
	id.healthy = !blocked(t) && (f.Flood || id.round < program.Patience/8)
	if f.Flood {
		if f.Op.Awaits() {
			rate = float64(f.Burst*f.Size) / id.round.Seconds()
		}
		sending := min(program.Horizon, m.JudgedUntil(f)) - f.Start - id.slack - handshake*peer.Delay - id.round
		id.bytes = min(f.Bytes(), int(rate*sending.Seconds()))
		if t.Behavior == program.Stuck { // its rate is 0, and so is any share of that
			id.bytes = 0
		}
		id.lossless = !m.piles(f) || f.Op != program.Post && t.Behavior != program.Forwards
	}
	if id.excuse = m.exception(f); id.excuse != "" {
		id.lossless = false
	}
	return id
}
