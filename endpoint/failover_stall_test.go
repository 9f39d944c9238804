package endpoint

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

func TestStallCoversAnOutageOfAllRails(t *testing.T) {
	const outage = 5 * time.Second
	for name, cut := range map[string]func(*pipeWire){
		"silent": func(w *pipeWire) { w.BlackHole(bothWays) },
		"reset": func(w *pipeWire) {
			w.Reset()
			w.BlackHole(bothWays)
		},
	} {
		for _, between := range []time.Duration{0, 50 * time.Millisecond, time.Second} { // the cuts
			for _, pause := range []time.Duration{0, 10 * time.Millisecond, 3 * time.Second} { // from the last cut to the put
				t.Run(fmt.Sprint(name, between, pause), func(t *testing.T) {
					virtually(t, func(t *testing.T) {
						bd, put := warmBed(t)
						cut(bd.cables[0].(*pipeWire))
						repeat(int(between/(10*time.Millisecond)), 10*time.Millisecond, put)
						cut(bd.cables[1].(*pipeWire))
						time.AfterFunc(outage, bd.heal)
						pass(pause)
						waited := put()
						pass(outage)
						var longest time.Duration
						for _, e := range slices.Concat(bd.a.events.of(rail.RailRetired), bd.a.events.of(rail.RailTrusted)) {
							longest = max(longest, e.Stall)
						}
						require.Greater(t, longest, waited-100*time.Millisecond)
						require.Less(t, longest, outage+300*time.Millisecond)
					})
				})
			}
		}
	}
}

func TestStallCoversAnOutageThatANewConnectionEnds(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd, put := warmBed(t)
		bd.cables[0].BlackHole(bothWays)
		repeat(100, 10*time.Millisecond, put)
		bd.cables[1].BlackHole(bothWays)
		time.AfterFunc(5*time.Second, bd.cables[0].Heal)
		waited := make(chan time.Duration)
		go func() { waited <- put() }()
		for len(bd.a.events.of(rail.RailRejoined)) == 0 {
			time.Sleep(time.Millisecond)
		}
		bd.cables[1].Heal()
		pass(time.Second)
		trusted := bd.a.events.of(rail.RailTrusted)
		require.Len(t, trusted, 1)
		require.InDelta(t, <-waited, trusted[0].Stall, float64(100*time.Millisecond))
	})
}

func TestOutageWithoutTrafficHasNoStall(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd, _ := warmBed(t)
		pass(5 * time.Second)
		for _, c := range bd.cables {
			c.BlackHole(bothWays)
		}
		pass(20 * time.Second)
		bd.heal()
		pass(5 * time.Second)
		require.NotEmpty(t, bd.a.events.of(rail.RailSuspect))
		for _, e := range slices.Concat(bd.a.events.of(rail.RailRetired), bd.a.events.of(rail.RailTrusted)) {
			require.Zero(t, e.Stall)
		}
	})
}
