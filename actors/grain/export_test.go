package grain

import "github.com/asynkron/protoactor-go/cluster"

// Held counts the topics and the watches that a node has for subscriptions.
func Held(c *cluster.Cluster) int {
	s := c.IdentityLookup.(*lookup).subscriptions
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.topics) + len(s.activations) + len(s.subscribers) + len(s.behind)
}
