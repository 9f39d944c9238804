package snapshot

// Topics describes a node's part in publish/subscribe.
type Topics struct {
	// Running counts the topics on this member.
	Running int `json:"running"`
	// Subscribers counts the subscriptions of this node's actors and iterators, and those of grains to this member's topics.
	Subscribers int `json:"subscribers"`
	// Lag is the most publications by which one of those, or a node that reads one of these topics, is behind. LagTopic names its topic.
	Lag      uint64 `json:"lag"`
	LagTopic string `json:"lag_topic,omitempty"`
	// Gaps counts the gaps that subscribers on this node have got.
	Gaps uint64 `json:"gaps"`
}
