package compat

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A v0.1.0 peer cannot be told to avoid a rail, so the new node keeps that rail disconnected.
func TestRolesOldAgainstNew(t *testing.T) {
	t.Parallel()
	type step struct {
		command string
		up      [2]int // connections on each of the new node's two rails
	}
	for _, newDials := range []bool{false, true} {
		connections := map[bool]int{false: 1, true: 3}[newDials]
		dataRails := map[bool]int{false: 1, true: 2}[newDials] // a new opener pairs its one data rail with both of the peer's
		for first, steps := range map[string][]step{
			`{"Role":"contact-only"}`: {{"counts", [2]int{0, dataRails}}},
			`{"Role":"standby"}`:      {{"counts", [2]int{0, 1}}, {"force", [2]int{1, 0}}, {"undrain", [2]int{0, 1}}},
			`{"Connections":3}`:       {{"counts", [2]int{connections, 1}}, {"drain", [2]int{connections, 0}}, {"undrain", [2]int{connections, 1}}},
		} {
			t.Run(fmt.Sprintf("%s, new dials %t", first, newDials), func(t *testing.T) {
				oldPeer, newPeer := releases[0].build(t, "peer"), current.build(t, "peer")
				old := start(t, ".", oldPeer, "127.0.0.1:0", "127.0.0.1:0")
				recent := start(t, ".", newPeer, "--first", first, "127.0.0.1:0", "127.0.0.1:0")
				order := map[bool][]*process{false: {old, recent}, true: {recent, old}}[newDials]
				for i, p := range order {
					p.ask("load " + order[1-i].ask("address"))
				}
				for _, s := range steps {
					deadline := time.Now().Add(patience)
					for c := countsOf(recent, s.command); s.up != [2]int{c["first up"], c["rails up"] - c["first up"]}; c = countsOf(recent, "counts") {
						require.True(t, time.Now().Before(deadline), "after %s: %v", s.command, c)
						time.Sleep(20 * time.Millisecond) // polling another process
					}
					for _, p := range order {
						await(p, countsOf(p, "counts"), "received", "notified", "gets", "streamed")
					}
				}
				old.ask("stop")
				recent.ask("stop")
			})
		}
	}
}

// From v0.2.0 on, a drain returns once the peer has confirmed it, and all connections stay up. Either side may be the old one.
func TestDrainsOldAgainstNew(t *testing.T) {
	t.Parallel()
	for _, release := range releasesFrom("v0.2.0") {
		for name, trees := range map[string][2]*tree{"old dials": {release, current}, "new dials": {current, release}} {
			t.Run(release.name+", "+name, func(t *testing.T) {
				dialing, accepting := trees[0].build(t, "peer"), trees[1].build(t, "peer")
				dialer := start(t, ".", dialing, "127.0.0.1:0", "127.0.0.1:0")
				acceptor := start(t, ".", accepting, "--first", `{"Connections":3}`, "127.0.0.1:0", "127.0.0.1:0")
				dialer.ask("load " + acceptor.ask("address"))
				acceptor.ask("load " + dialer.ask("address"))
				both := []*process{dialer, acceptor}
				for _, draining := range both {
					for _, command := range []string{"drain", "undrain"} {
						for _, p := range both {
							await(p, counts{"first up": 2, "rails up": 3}, "first up", "rails up")
							await(p, countsOf(p, "counts"), "received", "notified", "gets", "streamed")
						}
						draining.ask(command)
					}
				}
				dialer.ask("stop")
				acceptor.ask("stop")
			})
		}
	}
}
