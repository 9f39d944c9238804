package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint"
	"railyard/internal/support/testenv"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

var rootless error

func TestMain(m *testing.M) {
	nodeproc.Serve(startNode)
	rootless = lab.Enter()
	promise = patience // tests share the machine; the program checks the real limit
	m.Run()
}

func needLab(t *testing.T) {
	t.Helper()
	testenv.SkipBelow(t, testenv.Release) // before each merge, .ci/run lab selects it
	if rootless != nil {
		t.Skip(rootless)
	}
}

func TestSeeds(t *testing.T) {
	needLab(t)
	seeds := []uint64{8, 11}
	if os.Getenv("RAILYARD_FULL") == "1" {
		seeds = []uint64{2, 3, 5, 8, 9, 11, 31}
	}
	playAll(slices.Values(seeds), len(seeds), func(r *run, err error) { assert.NoError(t, err, "%v\n%v", r.spec, &r.trace) })
}

// two returns a site of two hosts that are alike.
func two(l layout, h hostSpec) spec {
	h.naming = byNIC
	return spec{layout: l, hosts: []hostSpec{h, h}, sessions: []sessionSpec{{[2]int{0, 1}, [2]bool{true, false}}}}
}

// on runs a script on a network of its own.
func on(t *testing.T, s spec, script func(r *run)) {
	t.Helper()
	needLab(t)
	t.Parallel()
	r := newRun(s)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(&r.trace)
		}
	})
	require.NoError(t, r.play(func() error {
		script(r)
		return nil
	}))
}

func (r *run) report(t *testing.T) endpoint.PathReport {
	t.Helper()
	report, err := r.check(r.pairs[0])
	require.NoError(t, err)
	return report
}

func TestEightNICsGiveEightRails(t *testing.T) {
	on(t, two(fabric, hostSpec{nics: 8}), func(r *run) {
		require.Eventually(t, func() bool {
			s, err := r.status(r.pairs[0], 0)
			return err == nil && len(s.Rails) == 8 && alert(s, true) == nil && s.Independent == 8
		}, patience, 100*time.Millisecond)
		require.NoError(t, r.checkCounters(r.pairs[0]))
	})
}

// Plain TCP has no path here, because both kernels keep routing by their dead first NIC.
func TestPinnedRailOutlivesThePreferredRoute(t *testing.T) {
	on(t, two(fabric, hostSpec{nics: 2}), func(r *run) {
		require.NoError(t, r.checkCounters(r.pairs[0]))
		for _, n := range r.all() {
			if n.plane == 0 {
				require.NoError(t, r.change(n, unplugged))
			}
		}
		require.NoError(t, r.burst(r.pairs[0], largePut, burstTime))
		pairs, err := r.oracle(r.host[0], r.host[1])
		require.NoError(t, err)
		require.Empty(t, pairs)
	})
}

// apply runs the commands that a node advises.
func apply(host *lab.Namespace, commands []string) (err error) {
	for _, command := range commands {
		if settings, ok := strings.CutPrefix(command, "sysctl -w "); ok {
			for setting := range strings.FieldsSeq(settings) {
				name, value, _ := strings.Cut(strings.TrimPrefix(setting, "net."), "=")
				err = errors.Join(err, host.Sysctl(strings.ReplaceAll(name, ".", "/"), value))
			}
			continue
		}
		err = errors.Join(err, host.Do(func() error {
			if out, err := exec.Command("/bin/sh", "-c", "PATH=/usr/sbin:/sbin:/usr/bin:/bin; "+command).CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %s: %w", command, out, err)
			}
			return nil
		}))
	}
	return err
}

func TestAdviceMakesPathsIndependent(t *testing.T) {
	for advice, s := range map[string]spec{
		"ip rule add from": two(fabric, hostSpec{nics: 2, rpFilter: 1}),
		"arp_ignore=1":     two(oneSubnet, hostSpec{nics: 2, rpFilter: 1}),
	} {
		t.Run(advice, func(t *testing.T) {
			on(t, s, func(r *run) {
				require.Eventually(t, func() bool {
					_, warning, _ := strings.Cut(r.trace.String(), endpoint.ErrSharedNIC.Error())
					return strings.Contains(warning, advice)
				}, patience, 100*time.Millisecond)
				report := r.report(t)
				require.False(t, report.Redundant)
				require.Len(t, report.Remote.Critical, 1)
				require.Contains(t, strings.Join(report.Remote.Fixes, "\n"), advice)
				if os.Getenv("RAILYARD_FULL") != "1" { // the rest needs iproute2
					return
				}
				require.NoError(t, apply(r.host[0].Namespace, report.Local.Fixes))
				require.NoError(t, apply(r.host[1].Namespace, report.Remote.Fixes))
				r.hosts[0].rules, r.hosts[1].rules, r.strictARP = true, true, true
				require.NoError(t, r.checkCounters(r.pairs[0]))
				require.True(t, r.report(t).Redundant)
			})
		})
	}
}

func TestCheckFindsAnMTUBlackHole(t *testing.T) {
	on(t, two(direct, hostSpec{nics: 2}), func(r *run) {
		require.True(t, r.report(t).Redundant)
		for _, n := range r.all() {
			if n.plane == 1 { // the switch stays at 1500; veth would let segmentation offload pass
				host := n.host.Netlink()
				require.NoError(t, errors.Join(host.LinkSetMTU(n.link, 9000), host.LinkSetGSOMaxSegs(n.link, 1)))
			}
		}
		report := r.report(t)
		require.False(t, report.Redundant)
		require.True(t, report.Pairs[0].FullSize)
		require.True(t, report.Pairs[3].Reachable)
		require.False(t, report.Pairs[3].FullSize)
	})
}

func TestTunnelOverTheOnlyNIC(t *testing.T) {
	s := two(direct, hostSpec{nics: 1, bridged: true})
	s.tunnel = routedTunnel
	on(t, s, func(r *run) {
		report := r.report(t)
		require.False(t, report.Redundant)
		require.Equal(t, []string{"e0"}, report.Local.Critical)
		require.Equal(t, []string{"e0"}, report.Remote.Critical)
		for nic, want := range map[string]drainResult{"e0": lastPath, "br0": lastPath, "e7": notUsed} {
			got, err := ask(r.nodes[1], drainCommand, nic)
			require.NoError(t, err)
			require.Equal(t, want, got, nic)
		}
	})
}
