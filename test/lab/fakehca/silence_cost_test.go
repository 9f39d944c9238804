//go:build fakehca

package fakehca

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
)

var measure = flag.Bool("measure", false, "print what a silent rail and a pause cost; needs a quiet machine")

func measuring(t *testing.T) {
	if !*measure {
		t.Skip("it needs -measure")
	}
}

// sessions logs the result of each of n sessions, and their median.
func sessions(t *testing.T, name string, n int, session func(t *testing.T) time.Duration) {
	t.Run(name, func(t *testing.T) {
		var results []time.Duration
		for range n {
			t.Run("session", func(t *testing.T) { results = append(results, session(t).Round(time.Millisecond)) })
		}
		require.Len(t, results, n)
		slices.Sort(results)
		t.Logf("%s: median %v of %v", name, results[n/2], results)
	})
}

// It prints the longest transfer across a silent rail. To stop a queue pair takes 1 ms.
func TestMeasureSilentRail(t *testing.T) {
	measuring(t)
	for _, load := range []struct {
		kind          string
		size, callers int
	}{
		{"put", 4 * kib, 1}, {"put", 64 * kib, 1}, {"put", 4 * mib, 1}, {"put", 64 * kib, 32}, {"put both ways", 64 * kib, 1},
		{"put to a new region", 64 * kib, 1}, {"get", 8 * kib, 1}, {"get", 64 * kib, 1}, {"get", 4 * mib, 1}, {"get", 64 * kib, 48},
	} {
		sessions(t, fmt.Sprintf("%s of %d KiB, %d callers", load.kind, load.size/kib, load.callers), 5, func(t *testing.T) time.Duration {
			p := connect(t, actors.Config{}, 2)
			transfer, get := transfers(t, p.a, p.b, p.Endpoint, load.size)
			switch load.kind {
			case "get":
				transfer = get
			case "put to a new region":
				transfer = func() error {
					put, _ := transfers(t, p.a, p.b, p.Endpoint, load.size)
					return put()
				}
			case "put both ways":
				put, _ := transfers(t, p.b, p.a, p.back(), load.size)
				flood(t, 1, 0, put)
			}
			for d := range device(4) {
				d.set(t, "modify_qp.delay_us", 1000)
			}
			warm := flood(t, load.callers, time.Millisecond, transfer)
			time.Sleep(200 * time.Millisecond)
			warm()
			d := p.busiest(transfer)
			stop := flood(t, load.callers, time.Millisecond, transfer)
			time.Sleep(5 * time.Millisecond)
			d.set(t, "unplugged", 1)
			time.Sleep(100 * time.Millisecond)
			return stop()
		})
	}
}

// It prints the slowest put to a node with many peers, one of whose ports fails or pauses. Its firmware runs one command in 5 ms.
func TestMeasureCrowdedPort(t *testing.T) {
	measuring(t)
	for _, peers := range []int{20, 100} {
		for name, outage := range map[string]time.Duration{"a failure": 2 * time.Second, "a pause": 100 * time.Millisecond} {
			sessions(t, fmt.Sprintf("%d peers after %s", peers, name), 5, func(t *testing.T) time.Duration {
				hub := start(t, actors.Config{}, device(1).rail(), device(3).rail())
				var puts []func() error
				for range peers {
					h := start(t, actors.Config{}, device(0).rail(), device(2).rail())
					e, err := h.Connect(deadline(t), hub.Address())
					require.NoError(t, err)
					p := &pair{t: t, Endpoint: e}
					p.awaitRails(2)
					put, _ := transfers(t, h, hub, e, 16*kib)
					p.busiest(put)
					puts = append(puts, put)
				}
				fences, written := earlyFences(t, hub), device(1).since("written_bytes")
				other := device(3).since("written_bytes")
				var stops []func() time.Duration
				for _, put := range puts {
					stops = append(stops, flood(t, 1, time.Duration(peers)*time.Millisecond*2/3, put))
				}
				time.Sleep(200 * time.Millisecond)
				d := device(1)
				if other() > written() {
					d = 3
				}
				defer d.set(t, "serial_us", 5000)()
				defer time.AfterFunc(outage, d.set(t, "unplugged", 1)).Stop()
				time.Sleep(1500 * time.Millisecond)
				var each []time.Duration
				for _, stop := range stops {
					each = append(each, stop())
				}
				slices.Sort(each)
				t.Logf("%d early fences; the median peer's slowest put took %v", fences.Load(), each[peers/2].Round(time.Millisecond))
				return each[peers-1]
			})
		}
	}
}

func TestMeasureHealthyPuts(t *testing.T) {
	measuring(t)
	for _, size := range []int{4 * kib, 64 * kib} {
		t.Run(fmt.Sprint(size/kib, " KiB"), func(t *testing.T) {
			p := connect(t, actors.Config{}, 2)
			put, _ := transfers(t, p.a, p.b, p.Endpoint, size)
			p.busiest(put)
			first, second := device(1).since("written_bytes"), device(3).since("written_bytes")
			begin, stop := time.Now(), flood(t, 16, 0, put)
			time.Sleep(time.Second)
			stop()
			t.Logf("%d KiB: %.0f puts a second", size/kib, float64(first()+second())/float64(size)/time.Since(begin).Seconds())
		})
	}
}
