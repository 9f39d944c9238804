package outbound

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Signing may come before, between or after Hold and Release.
func TestAnOutboxListsTheHoldersOfItsReceipts(t *testing.T) {
	var o, other Outbox
	receipts := make([]Receipt, 2000)
	var both sync.WaitGroup
	both.Go(func() {
		for i := range receipts {
			receipts[i].Sign(&o)
			receipts[i].Sign(&other)
		}
	})
	var kept []int
	both.Go(func() {
		for i := range receipts {
			if receipts[i].Hold(i); i%3 == 0 {
				receipts[i].Release()
			} else {
				kept = append(kept, i)
			}
		}
	})
	both.Wait()
	require.ElementsMatch(t, kept, Holders[int](&o))
	require.Empty(t, Holders[string](&o))
	require.Empty(t, Holders[int](&other))
	for i := range receipts {
		receipts[i*7%len(receipts)].Release()
	}
	require.Nil(t, o.held.newest)
}
