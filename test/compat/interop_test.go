package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail/faultproxy"
)

// bitFlipper corrupts one bit each time it is armed.
type bitFlipper struct{ armed atomic.Bool }

func (f *bitFlipper) Edit(dst, src []byte) []byte {
	dst = append(dst, src...)
	if len(src) > 16<<10 && f.armed.Swap(false) {
		dst[len(dst)-len(src)/2] ^= 1
	}
	return dst
}

// counts are a peer's verified operations, by name. A peer exits at the first lost, duplicated, corrupted or late byte.
type counts map[string]int

func countsOf(p *process, request string) (c counts) {
	require.NoError(p.t, json.Unmarshal([]byte(p.ask(request)), &c))
	return c
}

// await waits until each named count has grown beyond its value in before. On an overloaded machine one cancel can take several slow
// rounds of puts and gets, so each finished get restarts the time limit. The process's lifetime bounds the total.
func await(p *process, before counts, names ...string) {
	p.t.Helper()
	var deadline time.Time
	gets := -1
	for _, name := range names {
		for now := countsOf(p, "counts"); now[name] <= before[name]; now = countsOf(p, "counts") {
			if now["gets"] > gets {
				gets, deadline = now["gets"], time.Now().Add(patience)
			}
			require.True(p.t, time.Now().Before(deadline), "no progress of %s from %v to %v", name, before, now)
			time.Sleep(20 * time.Millisecond) // polling another process
		}
	}
}

func TestOldAgainstNew(t *testing.T) {
	t.Parallel()
	for name, trees := range map[string][2]*tree{"old dials": {last, current}, "new dials": {current, last}} {
		for _, checksums := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, checksums %t", name, checksums), func(t *testing.T) { interoperate(t, trees[0], trees[1], checksums) })
		}
	}
}

func interoperate(t *testing.T, dialing, accepting *tree, checksums bool) {
	flag := fmt.Sprint("--checksums=", checksums)
	args := []string{accepting.build(t, "peer"), flag}
	var proxies []*faultproxy.Proxy
	flipper := new(bitFlipper)
	for range 2 {
		proxy, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Edit: func() faultproxy.Editor { return flipper }})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, proxy.Close()) })
		_, port, err := net.SplitHostPort(proxy.Addr())
		require.NoError(t, err)
		behind := "127.77.33.1:" + port
		proxy.SetTarget(behind)
		proxies, args = append(proxies, proxy), append(args, behind+"="+proxy.Addr())
	}
	dialer, acceptor := start(t, ".", dialing.build(t, "peer"), flag, "127.0.0.1:0", "127.0.0.1:0"), start(t, ".", args...)
	dialer.ask("load " + acceptor.ask("address"))
	acceptor.ask("load " + dialer.ask("address"))
	progress := func() {
		for _, p := range []*process{dialer, acceptor} {
			await(p, countsOf(p, "counts"), "received", "notified", "gets", "canceled", "streamed", "vectors")
		}
	}
	for i, fault := range []faultproxy.Fault{faultproxy.Reset, faultproxy.BlackHole, faultproxy.OneWayToTarget, faultproxy.OneWayToSource} {
		await(dialer, counts{"rails up": 1}, "rails up")
		before := countsOf(dialer, "counts")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		proxies[i%2].CutBusy(ctx, fault)
		cancel()
		await(dialer, before, "rails lost")
		progress()
		proxies[i%2].Heal() // releases the bytes that it held
	}
	if checksums {
		before := countsOf(dialer, "counts")
		flipper.armed.Store(true)
		require.Eventually(t, func() bool { return !flipper.armed.Load() }, patience, 10*time.Millisecond)
		await(dialer, before, "rails lost")
	}
	progress()
	sent := [2]counts{countsOf(dialer, "stop"), countsOf(acceptor, "stop")}
	for i, p := range []*process{acceptor, dialer} {
		await(p, counts{"received": sent[i]["sent"] - 1, "notified": sent[i]["puts"] - 1}, "received", "notified")
		got := countsOf(p, "counts")
		require.Equal(t, [2]int{sent[i]["sent"], sent[i]["puts"]}, [2]int{got["received"], got["notified"]})
		t.Log(got)
	}
}
