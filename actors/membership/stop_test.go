package membership_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The members' own traffic is not the application's, so a stop neither waits for it nor reports its loss.
func TestStopIgnoresATroubledPeer(t *testing.T) {
	const stopped, troubled = 2, 1
	troubles := map[string]func(*site){
		"silent":  func(s *site) { s.Partition(troubled) },
		"killed":  func(s *site) { s.Kill(troubled) },
		"leaving": func(s *site) { go s.stop(troubled) },
	}
	for name, trouble := range troubles {
		for client := range 3 { // node 0 is always a member
			for _, delay := range []time.Duration{50 * time.Millisecond, 600 * time.Millisecond} {
				t.Run(fmt.Sprint(name, "/client", client, "/", delay), func(t *testing.T) {
					onSite(t, func(i int, s *settings) { s.client = i > 0 && i == client }, func(s *site) {
						time.Sleep(5*time.Second + delay)
						trouble(s)
						time.Sleep(delay)
						began := time.Now()
						require.NoError(s.t, s.stop(stopped))
						require.Less(s.t, time.Since(began), 4*time.Second)
						time.Sleep(5 * time.Second)
					})
				})
			}
		}
	}
}

// stop ends a node as the guide says, and returns the result of its Shutdown.
func (s *site) stop(node int) error {
	if !s.clients[node] {
		s.clusters[node].Shutdown(true)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return s.Node(node).Shutdown(ctx)
}
