package topic_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
)

// sent returns what a node sends while f runs.
func (s *site) sent(node int, f func()) (messages, bytes uint64) {
	before := s.node(node).Snapshot().Totals
	f()
	after := s.node(node).Snapshot().Totals
	return after.MessagesSent - before.MessagesSent, after.BytesOut - before.BytesOut
}

func TestChangeOfOneSubscriptionSendsOnlyThat(t *testing.T) {
	s := new(site)
	s.run(t, func(t *testing.T) {
		key := s.keyOn(2)
		subscribe := func(first, end int) {
			for i := first; i < end; i++ {
				require.NoError(t, events.Subscribe(s.ctx, s.node(2), key, cluster.NewClusterIdentity(fmt.Sprintf("%0200d", i), "reader")))
			}
		}
		subscribe(0, 200)
		_, bytes := s.sent(2, func() { subscribe(200, 210) })
		require.Less(t, bytes, uint64(200*200)) // the list, once
	})
}

func TestManyTopicsShareOnePoll(t *testing.T) {
	const topics = 200
	s := new(site)
	s.run(t, func(t *testing.T) {
		keys, all := s.namesOn(0, "events/", topics), make([]inbox, topics)
		for i, key := range keys {
			s.follow(client, key, &all[i])
		}
		messages, _ := s.sent(client, func() {
			for _, key := range keys {
				s.publish(key, 0, 1, 0)
			}
			time.Sleep(3 * time.Second)
		})
		require.Less(t, messages, uint64(topics/2))
		for i := range all {
			require.Empty(t, all[i].requireAll(t, 1))
		}
	})
}

func TestStartingTopicWaitsForNoMemberThatIsKnownToBeSilent(t *testing.T) {
	s := new(site)
	s.run(t, func(t *testing.T) {
		s.Separate(1, 2)
		time.Sleep(10 * time.Second)
		began, in := time.Now(), new(inbox)
		for _, key := range s.namesOn(1, "events/", 5) {
			s.follow(0, key, in)
			s.publish(key, 0, 1, 0)
		}
		require.Less(t, time.Since(began), 250*time.Millisecond)
	})
}
