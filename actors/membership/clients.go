package membership

import (
	"maps"

	"google.golang.org/protobuf/proto"

	"railyard/actors/internal/clusterpb"
)

// clients is all that a member knows of the cluster's clients. Owner: the goroutine of provider.run.
type clients struct {
	transport *transport
	// known has the addresses of those that have pinged this member, for as long as their sessions last.
	known map[string]bool
}

// note takes a ping, and passes it on to the members that its client does not reach. Their answers open sessions with the client, which
// is how that reaches a member that only dials out.
func (c clients) note(ping *clusterpb.Signal, unreached []string) {
	if !ping.GetClient() {
		return
	}
	c.known[ping.GetFrom()] = true
	for _, member := range unreached {
		passed := proto.CloneOf(ping)
		passed.Listed = ""
		passed.Refused = ""
		passed.Silent = nil
		passed.Stranded = true // or it would be passed on again
		go c.transport.send(member, passed)
	}
}

func (c clients) forgetEnded() {
	maps.DeleteFunc(c.known, func(address string, _ bool) bool { return !c.transport.hooks.Connected(address) })
}
