package endpoint

import (
	"bytes"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/rail/railtest"
	"railyard/rma"
	"railyard/supervision"
)

// nicModels are further kinds of bed: pipes with NICs that recycle keys in different ways.
var nicModels = map[string]railtest.NIC{
	"per-class LIFO":    {Keys: railtest.KeysPerClass},
	"one LIFO":          {Keys: railtest.KeysLIFO},
	"random":            {Keys: railtest.KeysRandom},
	"virtual addresses": {VirtualAddresses: true},
}

// reconnectAtOnce is for tests that break a queue pair in every round.
func reconnectAtOnce(c *Config) {
	c.Health = patientHealth
	c.Policy = supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
		return supervision.Directive{Action: supervision.Restart}
	})
}

// stalePut revokes a region, registers its memory again, and races puts with the new key and the old one. It returns how many bytes
// of the old one landed.
func stalePut(t *testing.T, bd *bed, memory []byte, delay time.Duration) int {
	const size, staleByte = 16 << 10, 0xBD
	fresh, stale := bytes.Repeat([]byte{1}, size), bytes.Repeat([]byte{staleByte}, size)
	old, err := bd.b.Regions().Register(memory, rma.RemoteWrite)
	require.NoError(t, err)
	require.NoError(t, bd.ab.Put(t.Context(), old.Key(), size, fresh))
	require.NoError(t, old.Revoke())
	next, err := bd.b.Regions().Register(memory, rma.RemoteWrite)
	require.NoError(t, err)
	good := bd.ab.StartPut(next.Key(), 0, fresh)
	for start := time.Now(); time.Since(start) < delay; {
		runtime.Gosched()
	}
	require.ErrorIs(t, bd.ab.Put(t.Context(), old.Key(), size, stale), rma.ErrRevoked)
	require.NoError(t, good.Wait(t.Context()))
	require.NoError(t, next.Revoke())
	return bytes.Count(memory[:2*size], []byte{staleByte})
}

func TestRevokeWithRecycledKeys(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	for name := range nicModels {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bd := newBed(t, name, bedSpec{rails: 1, both: reconnectAtOnce})
			memory, random := make([]byte, 1<<20), seeded(t)
			runs, late := fewer(fewer(1000)), 0
			for range runs {
				late += stalePut(t, bd, memory, time.Duration(random.IntN(201))*time.Microsecond)
			}
			t.Logf("%d late bytes in %d runs", late, runs)
			require.Zero(t, late)
			bd.nobodyDown()
		})
	}
}

func TestRegisterPutRevokeStaysOneSided(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	bd := newBed(t, kindCards, bedSpec{both: writesOnce})
	memory, data, generations := make([]byte, 1<<20), make([]byte, 16<<10), bd.generations()
	rounds := sized(1200, 10_000)
	for range rounds {
		region, err := bd.b.Regions().Register(memory, rma.RemoteWrite)
		require.NoError(t, err)
		require.NoError(t, bd.ab.Put(t.Context(), region.Key(), 0, data))
		require.NoError(t, region.Revoke())
		registrations, pinned := bd.network.Pinned()
		require.Zero(t, registrations)
		require.Zero(t, pinned)
	}
	landed, spent := bd.network.Landed()
	t.Logf("%d of %d rounds one-sided, %d keys spent", int(landed)/len(data), rounds, spent)
	require.EqualValues(t, rounds*len(data), landed)
	require.Equal(t, generations, bd.generations())
}
