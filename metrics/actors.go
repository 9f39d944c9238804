package metrics

import (
	"strings"
	"time"

	"railyard/snapshot"
)

var (
	backlogged = describe("railyard_actors_backlogged", "Local actors that have a backlog of messages from other nodes.")
	backlogAge = describe("railyard_actor_backlog_age_seconds",
		"Age of the actor's oldest unprocessed message, in seconds. Only for the ten worst actors, from one second.", "actor")
	backlogMessages = describe("railyard_actor_backlog_messages", "Unprocessed messages of those actors.", "actor")
	backlogRate     = describe("railyard_actor_processed_per_second", "Messages from other nodes that those actors process.", "actor")
	backlogSender   = describe("railyard_actor_backlog_peer_messages",
		"Unprocessed messages of those actors, for the three peers that have sent the most.", "actor", "peer")
	restarts = describe("railyard_actor_restarts_total", "Restarts of the application's actors by their supervisors.")
	shed     = describe("railyard_calls_shed_total", "Calls that this node's actors have refused, because they had waited too long.")
	lost     = describe("railyard_messages_lost_total", "Messages to and from other nodes that did not reach their actor.", "cause")

	callTime = describe("railyard_call_seconds", "Latency of calls and futures to other nodes, as their callers saw it, in seconds.")

	peerCalls      = describe("railyard_peer_calls_total", "Calls and futures to the peer that have ended.", ofPeer...)
	peerUnanswered = describe("railyard_peer_calls_unanswered_total", "Calls and futures that ended without the peer's answer.", ofPeer...)
	peerCallsOpen  = describe("railyard_peer_calls_open", "Calls and futures that wait for the peer.", ofPeer...)
	peerCallTime   = describe("railyard_peer_call_seconds_total",
		"Time that calls to the peer spent waiting for credit, in the network, and at the target, in seconds.", "peer", "part")
	peerCallSlowest = describe("railyard_peer_call_slowest_seconds",
		"Latency of the slowest call to the peer that is open, or ended in the last five to ten seconds.", ofPeer...)
	peerInfo = describe("railyard_peer_info", "Always 1, labeled with the peer's name.", "peer", "name")
)

// youngestBacklog keeps out the backlogs that come and go, each of which would start a series.
const youngestBacklog = time.Second

// label makes a label value of text from a user or a peer.
func label(text string) string { return strings.ToValidUTF8(text, "?") }

func (s scrape) actors(a *snapshot.Actors) {
	s.gauge(backlogged, float64(a.Backlogged))
	s.counter(restarts, a.Restarted)
	s.counter(shed, a.Shed)
	for cause, n := range a.Lost {
		s.counter(lost, n, string(cause))
	}
	seen := make(map[string]bool) // two names may have the same label
	for _, b := range a.Backlogs {
		actor := label(b.Actor)
		if b.Age < youngestBacklog || seen[actor] {
			continue
		}
		seen[actor] = true
		s.gauge(backlogAge, b.Age.Seconds(), actor)
		s.gauge(backlogMessages, float64(b.Messages), actor)
		s.gauge(backlogRate, b.ProcessingRate, actor)
		for _, from := range b.Senders {
			s.gauge(backlogSender, float64(from.Messages), actor, from.Peer)
		}
	}
}

func (s scrape) calls(peer string, c *snapshot.Calls) {
	if c.Times.Buckets == nil {
		return
	}
	s.counter(peerCalls, c.Times.Count(), peer)
	s.counter(peerUnanswered, c.Unanswered, peer)
	s.gauge(peerCallsOpen, float64(c.Open), peer)
	s.gauge(peerCallSlowest, c.Slowest.Parts.Total().Seconds(), peer)
	s.seconds(peerCallTime, c.Parts.Credit, peer, "credit")
	s.seconds(peerCallTime, c.Parts.Network, peer, "network")
	s.seconds(peerCallTime, c.Parts.Target, peer, "target")
}
