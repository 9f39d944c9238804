package metrics

import "railyard/snapshot"

var (
	topicsRunning    = describe("railyard_topics", "Topics that run on this member.")
	topicSubscribers = describe("railyard_topic_subscribers", "Subscriptions of this node's actors, and of grains to this member's topics.")
	topicLag         = describe("railyard_topic_lag_messages", "The most publications by which a subscriber is behind.")
	topicGaps        = describe("railyard_topic_gaps_total", "Gaps that subscribers on this node have got in place of publications.")
)

// topics has series for each node in a cluster, so that the first gap shows as an increase.
func (s scrape) topics(n *snapshot.Node) {
	if len(n.Members) == 0 && n.Topics == (snapshot.Topics{}) {
		return
	}
	s.gauge(topicsRunning, float64(n.Topics.Running))
	s.gauge(topicSubscribers, float64(n.Topics.Subscribers))
	s.gauge(topicLag, float64(n.Topics.Lag))
	s.counter(topicGaps, n.Topics.Gaps)
}
