// Package bubble runs tests in virtual time.
//
// Owner: tests that start whole nodes.
package bubble

import (
	"testing"
	"testing/synctest"

	cmap "github.com/orcaman/concurrent-map"
)

// An actor system makes 1,024 of these maps. With 32 shards each, that is a third of the time of tests that start many nodes.
func init() { cmap.SHARD_COUNT = 1 }

// Test is synctest.Test, in a process whose actor systems are cheap to start.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}
