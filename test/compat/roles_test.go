package compat

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An old peer cannot be told to avoid a rail, so the new node keeps that rail disconnected.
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
				old := start(t, ".", released.build(t, "peer"), "127.0.0.1:0", "127.0.0.1:0")
				recent := start(t, ".", current.build(t, "peer"), "--first", first, "127.0.0.1:0", "127.0.0.1:0")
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
