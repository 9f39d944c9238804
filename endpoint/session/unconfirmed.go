package session

import "iter"

// Unconfirmed yields the messages that the peer is not known to have received, in no particular order. They are valid only until the loop's
// next turn, and the loop must not call the session.
func (s *Session) Unconfirmed() iter.Seq[*Message] {
	return func(yield func(*Message) bool) {
		var m Message
		each := func(out *ownMessage, payload []byte) bool {
			m = Message{Target: out.target, Sender: out.sender, Type: out.typ, System: out.system, Headers: out.headers, Payload: payload}
			return out.isVoid() || yield(&m)
		}
		for _, o := range s.large.sending {
			if !each(&o.message().placeholder, o.Data) {
				return
			}
		}
		for seg := range s.channels.segments() {
			for _, out := range seg.unreleased() {
				if !each(&out, out.payload) {
					return
				}
			}
		}
	}
}

// segments yields the segments that have messages which are not released.
func (t *channelSet) segments() iter.Seq[*segment] {
	return func(yield func(*segment) bool) {
		for _, c := range t.list {
			for _, queue := range []*fifo[*segment]{&c.flight, &c.waiting} {
				for i := range queue.len() {
					if !yield(*queue.at(i)) {
						return
					}
				}
			}
		}
	}
}
