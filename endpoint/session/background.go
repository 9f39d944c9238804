package session

import (
	"railyard/internal/feature"
	"railyard/internal/sessionapi"
	"railyard/wire"
)

// The end that sends an operation's bytes decides their order (flow.go). So a background get tells the peer, by a flag of its request.
const (
	flagBackground = 1
	flagsOffset    = 1 // in a frame's header
)

func init() {
	sessionapi.MarkBackground = func(o sessionapi.Op) { o.(*Op).background = true }
	sessionapi.MarkSaturated = func(o sessionapi.Op) { o.(*Op).saturated = true }
}

// appendGetRequest encodes the request of a get. A peer without the feature would reject the flag.
func (o *Op) appendGetRequest(s *Session, b []byte) []byte {
	if o.vector != nil {
		return o.appendGetList(s, b)
	}
	header := len(b)
	b = (&wire.GetRequest{Op: o.ID, Token: o.Token, Region: o.Region, Offset: o.Offset, Length: uint64(o.size())}).Append(b)
	if o.background && s.Has(feature.BackgroundGets) {
		b[header+flagsOffset] |= flagBackground
	}
	return b
}
