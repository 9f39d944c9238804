package compat

import "testing"

// A drain returns once the peer has confirmed it, and all connections stay up. Either side may be the old one.
func TestDrainsOldAgainstNew(t *testing.T) {
	t.Parallel()
	for name, trees := range map[string][2]*tree{"old dials": {last, current}, "new dials": {current, last}} {
		t.Run(name, func(t *testing.T) {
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
