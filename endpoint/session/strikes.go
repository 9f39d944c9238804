package session

import (
	"slices"

	"railyard/wire"
)

// A frame for which the peer ends a connection is sent again, since the path may have damaged it. If the fault is in the frame itself, it
// would take down every rail in turn. So an operation fails if the same bytes keep being blamed (rule 4). Errors
// at other places, however many, do not add up.

// maxStrikes is how often the same bytes may be blamed. Chance must not reach it: on a path that damages one chunk in a hundred, the
// repetition of every hundredth is damaged too.
const maxStrikes = 4

// strike is a frame of an operation that has been blamed, and has not been acknowledged since.
type strike struct {
	request bool   // it is the operation's GetRequest or Notify
	at      uint64 // otherwise, where its payload begins
	count   int
}

// in reports whether a frame has the first byte of the blamed one. A chunk may be cut differently when it is sent again.
func (s strike) in(it *item) bool {
	if s.request || isRequest(it) {
		return s.request == isRequest(it)
	}
	return it.at <= s.at && s.at < it.at+max(uint64(it.n), 1)
}

func isRequest(it *item) bool { return it.kind == wire.KindGetRequest || it.kind == wire.KindNotify }

// strike blames a frame, and reports whether the operation must fail.
func (o *Op) strike(it *item) (fail bool) {
	cold := o.ensureCold()
	i := slices.IndexFunc(cold.struck, func(s strike) bool { return s.in(it) })
	if i < 0 {
		i, cold.struck = len(cold.struck), append(cold.struck, strike{request: isRequest(it), at: it.at})
	}
	cold.struck[i].count++
	return cold.struck[i].count >= maxStrikes
}

// clearStrikes follows the acknowledgment of a frame.
func (o *Op) clearStrikes(it *item) {
	if o.cold != nil {
		o.cold.struck = slices.DeleteFunc(o.cold.struck, func(s strike) bool { return s.in(it) })
	}
}
