package grain

import "github.com/asynkron/protoactor-go/cluster"

// Held counts a node's feeds, links and deliveries, the readers in its directory, and the bytes in its logs.
func Held(c *cluster.Cluster) int {
	t := c.IdentityLookup.(*lookup).topics
	readers := 0
	t.directory.mu.Lock()
	for _, entries := range t.directory.topics {
		for _, s := range entries {
			if !s.ended {
				readers++
			}
		}
	}
	t.directory.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	return readers + len(t.feeds) + len(t.links) + len(t.deliveries) + int(t.topicMemory.used.Load()+t.feedMemory.used.Load())
}
