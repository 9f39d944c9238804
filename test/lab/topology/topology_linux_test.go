package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint"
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
	if rootless != nil {
		t.Skip(rootless)
	}
}

func TestSeeds(t *testing.T) {
	needLab(t)
	count := uint64(3)
	if os.Getenv("RAILYARD_FULL") == "1" {
		count = 10
	}
	playAll(1, count, 5, func(r *run, err error) { assert.NoError(t, err, "%v\n%v", r.spec, &r.trace) })
}

// on runs a script on a network of its own.
func on(t *testing.T, s spec, script func(r *run)) {
	t.Helper()
	needLab(t)
	t.Parallel()
	s.sends = [2]bool{true, false}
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

func (r *run) check(t *testing.T) endpoint.PathReport {
	t.Helper()
	s, err := r.nodes[0].ask(checkCommand)
	require.NoError(t, err)
	return s.Check
}

func TestEightNICsGiveEightRails(t *testing.T) {
	on(t, spec{layout: fabric, nics: [2]int{8, 8}}, func(r *run) {
		require.Eventually(t, func() bool {
			s, err := r.nodes[0].ask(statusCommand)
			return err == nil && s.Rails == 8 && s.Up == 8 && s.Independent == 8
		}, patience, 100*time.Millisecond)
		require.NoError(t, r.checkCounters())
	})
}

// Plain TCP has no path here, because both kernels keep routing by their dead first NIC.
func TestPinnedRailOutlivesThePreferredRoute(t *testing.T) {
	on(t, spec{layout: fabric, nics: [2]int{2, 2}}, func(r *run) {
		require.NoError(t, r.checkCounters())
		for _, n := range r.all() {
			if n.plane == 0 {
				require.NoError(t, r.change(n, unplugged))
			}
		}
		_, err := r.nodes[0].ask(burstCommand)
		require.NoError(t, err)
		pairs, err := r.oracle()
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
		"ip rule add from": {layout: fabric, nics: [2]int{2, 2}, rpFilter: [2]int{1, 1}},
		"arp_ignore=1":     {layout: oneSubnet, nics: [2]int{2, 2}, rpFilter: [2]int{1, 1}},
	} {
		t.Run(advice, func(t *testing.T) {
			on(t, s, func(r *run) {
				require.Eventually(t, func() bool {
					_, warning, _ := strings.Cut(r.trace.String(), endpoint.ErrSharedNIC.Error())
					return strings.Contains(warning, advice)
				}, patience, 100*time.Millisecond)
				report := r.check(t)
				require.False(t, report.Redundant)
				require.Len(t, report.Remote.Critical, 1)
				require.Contains(t, strings.Join(report.Remote.Fixes, "\n"), advice)
				if os.Getenv("RAILYARD_FULL") != "1" { // the rest needs iproute2
					return
				}
				require.NoError(t, errors.Join(apply(r.hosts[0], report.Local.Fixes), apply(r.hosts[1], report.Remote.Fixes)))
				r.rules, r.strictARP = [2]bool{true, true}, true
				require.NoError(t, r.checkCounters())
				require.True(t, r.check(t).Redundant)
			})
		})
	}
}

func TestCheckFindsAnMTUBlackHole(t *testing.T) {
	on(t, spec{layout: direct, nics: [2]int{2, 2}}, func(r *run) {
		require.True(t, r.check(t).Redundant)
		for _, n := range r.all() {
			if n.plane == 1 { // the switch stays at 1500; veth would let segmentation offload pass
				host := r.hosts[n.host].Netlink()
				require.NoError(t, errors.Join(host.LinkSetMTU(n.link, 9000), host.LinkSetGSOMaxSegs(n.link, 1)))
			}
		}
		report := r.check(t)
		require.False(t, report.Redundant)
		require.True(t, report.Pairs[0].FullSize)
		require.True(t, report.Pairs[3].Reachable)
		require.False(t, report.Pairs[3].FullSize)
	})
}
