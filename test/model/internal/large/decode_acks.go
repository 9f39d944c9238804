package large

import "railyard/test/model/explore"

// This file has the settings with decode acks. They take ordered arrival for granted, which the first setting has shown, and follow the
// confirmation of four messages to one actor. The first and the third ask for a decode ack.

const messages = 4

func asksForDecodeAck(i uint8) bool { return i%2 == 0 }

// answer is how far the decode ack of one message has come.
type answer uint8

const (
	unanswered answer = iota
	confirming        // it is in flight
	declining
	confirmed // the sender has it
	declined
)

type decodeAckState struct {
	// The sender.
	acked   uint8
	answers [messages]answer

	// The receiver.
	arrived, delivered uint8
	decoding           bool  // a decode queue has taken the next message
	pending            uint8 // 1 + the message whose decode ack has yet to be sent, or 0
	flooded            bool  // its own messages fill the line, for longer than any flush may take
	lastCall           bool
	closed, replaced   bool // the session has ended; the next has begun

	beganLate, deliveredLate bool
}

// counted returns how many messages the sender counts as delivered.
func (s *decodeAckState) counted() (n uint8) {
	for n < s.acked && (!asksForDecodeAck(n) || s.answers[n] == confirmed) {
		n++
	}
	return n
}

func (s *decodeAckState) done() bool {
	n := s.counted()
	return n == messages || s.answers[n] == declined
}

func (s *decodeAckState) broken() string {
	for i := range s.delivered {
		if s.answers[i] == declining || s.answers[i] == declined {
			return "declined, and delivered"
		}
	}
	switch {
	case s.counted() > s.delivered:
		return "confirmed before it is in the mailbox"
	case s.beganLate:
		return "decoding begins after the last call"
	case s.deliveredLate:
		return "delivered after the next session has begun"
	}
	return ""
}

// exploreDecodeAcks walks the setting. Without ends, the session lasts, and so every message must get an answer.
func exploreDecodeAcks(w world, ends bool, limit int) explore.Result {
	return explore.Run(explore.Space[decodeAckState]{Limit: limit, Broken: (*decodeAckState).broken,
		Done: func(s *decodeAckState) bool { return s.done() || s.replaced },
		Next: func(s *decodeAckState, out func(explore.Action, decodeAckState)) {
			step := func(possible bool, name string, change func(t *decodeAckState)) {
				if possible {
					t := *s
					change(&t)
					out(explore.Do(name), t)
				}
			}
			w.networkSteps(s, step)
			w.decodeQueueSteps(s, step)
			step(ends && !s.closed, "the session ends", func(t *decodeAckState) { t.closed = true })
			step(s.closed && !s.replaced && (!s.decoding || w.is("still-in-mid-decode")), "the next session begins",
				func(t *decodeAckState) { t.replaced = true })
		}})
}

// stepper offers a step, if it is possible.
type stepper func(possible bool, name string, change func(t *decodeAckState))

func (w world) networkSteps(s *decodeAckState, step stepper) {
	if s.closed {
		return
	}
	step(s.arrived < messages, "a message arrives", func(t *decodeAckState) {
		t.arrived++
		w.declineWaiting(t)
	})
	// A reader that delivers a small message itself acknowledges it afterwards. One that has added it to a hold does so at once.
	step(s.acked < s.arrived && (s.acked < s.delivered || s.holds()), "an Ack arrives", func(t *decodeAckState) { t.acked++ })
	step(!s.flooded, "the receiver begins a flood", func(t *decodeAckState) { t.flooded = true })
	step(!s.lastCall, "the receiver makes its last call", func(t *decodeAckState) {
		t.lastCall = true
		w.declineWaiting(t)
	})
	for i, a := range s.answers {
		step((a == confirming || a == declining) && (!s.flooded || !w.is("decode-ack-behind-flood")), "a decode ack arrives",
			func(t *decodeAckState) { t.answers[i] += confirmed - confirming })
	}
}

// holds reports whether new messages queue behind one that asks for a decode ack.
func (s *decodeAckState) holds() bool {
	return s.pending != 0 || s.delivered < s.arrived && asksForDecodeAck(s.delivered)
}

// declineWaiting declines the messages that no decode queue has taken, once the last call is made.
func (w world) declineWaiting(s *decodeAckState) {
	for i := s.delivered; i < s.arrived && s.lastCall && !w.is("nothing-is-declined"); i++ {
		if asksForDecodeAck(i) && s.answers[i] == unanswered && (i > s.delivered || !s.decoding) {
			s.answers[i] = declining
		}
	}
}

func (w world) decodeQueueSteps(s *decodeAckState, step stepper) {
	waiting := s.delivered < s.arrived && !s.decoding && !s.closed
	small := waiting && !asksForDecodeAck(s.delivered)
	takesMore := !s.lastCall || w.is("nothing-is-declined") || w.is("declined-and-delivered")
	step(waiting && !small && s.pending == 0 && takesMore, "a decode queue begins to decode", func(t *decodeAckState) {
		t.decoding = true
		t.beganLate = t.lastCall && !w.is("declined-and-delivered")
	})
	step(s.decoding, "the decode queue delivers", func(t *decodeAckState) {
		t.decoding = false
		t.delivered++
		t.pending = t.delivered
		t.deliveredLate = t.replaced
	})
	step(small, "a small message is delivered", func(t *decodeAckState) { t.delivered++ })
	inOrder := !small || w.is("decode-ack-passes-small-message")
	step(s.pending != 0 && !s.closed && inOrder, "the decode ack is sent", func(t *decodeAckState) {
		t.answers[t.pending-1] = max(t.answers[t.pending-1], confirming)
		t.pending = 0
	})
}
