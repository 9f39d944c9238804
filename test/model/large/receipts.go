package main

import "railyard/test/model/explore"

// This file has the settings with receipts. They take ordered arrival for granted, which the first setting has shown, and follow the
// confirmation of four messages to one actor. The first and the third ask for a receipt.

const messages = 4

func asksForReceipt(i uint8) bool { return i%2 == 0 }

// answer is how far the receipt of one message has come.
type answer uint8

const (
	unanswered answer = iota
	confirming        // it is in flight
	declining
	confirmed // the sender has it
	declined
)

type receiptState struct {
	// The sender.
	acked   uint8
	answers [messages]answer

	// The receiver.
	arrived, delivered uint8
	decoding           bool  // a courier has taken the next message
	pending            uint8 // 1 + the message whose receipt has yet to be sent, or 0
	backlog            bool  // its own messages fill the line, for longer than any flush may take
	lastCall           bool
	closed, replaced   bool // the session has ended; the next has begun

	beganLate, deliveredLate bool
}

// counted returns how many messages the sender counts as delivered.
func (s *receiptState) counted() (n uint8) {
	for n < s.acked && (!asksForReceipt(n) || s.answers[n] == confirmed) {
		n++
	}
	return n
}

func (s *receiptState) done() bool {
	n := s.counted()
	return n == messages || s.answers[n] == declined
}

func (s *receiptState) broken() string {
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

// exploreReceipts walks the setting. Without ends, the session lasts, and so every message must get an answer.
func exploreReceipts(w world, ends bool, limit int) explore.Result {
	return explore.Run(explore.Space[receiptState]{Limit: limit, Broken: (*receiptState).broken,
		Done: func(s *receiptState) bool { return s.done() || s.replaced },
		Next: func(s *receiptState, out func(explore.Action, receiptState)) {
			step := func(possible bool, name string, change func(t *receiptState)) {
				if possible {
					t := *s
					change(&t)
					out(explore.Do(name), t)
				}
			}
			w.networkSteps(s, step)
			w.courierSteps(s, step)
			step(ends && !s.closed, "the session ends", func(t *receiptState) { t.closed = true })
			step(s.closed && !s.replaced && (!s.decoding || w.is("still-in-mid-decode")), "the next session begins",
				func(t *receiptState) { t.replaced = true })
		}})
}

// stepper offers a step, if it is possible.
type stepper func(possible bool, name string, change func(t *receiptState))

func (w world) networkSteps(s *receiptState, step stepper) {
	if s.closed {
		return
	}
	step(s.arrived < messages, "a message arrives", func(t *receiptState) {
		t.arrived++
		w.declineWaiting(t)
	})
	// A reader that delivers a small message itself acknowledges it afterwards. One that has added it to a hold does so at once.
	step(s.acked < s.arrived && (s.acked < s.delivered || s.holds()), "an Ack arrives", func(t *receiptState) { t.acked++ })
	step(!s.backlog, "the receiver begins a flood", func(t *receiptState) { t.backlog = true })
	step(!s.lastCall, "the receiver makes its last call", func(t *receiptState) {
		t.lastCall = true
		w.declineWaiting(t)
	})
	for i, a := range s.answers {
		step((a == confirming || a == declining) && (!s.backlog || !w.is("receipt-behind-flood")), "a receipt arrives",
			func(t *receiptState) { t.answers[i] += confirmed - confirming })
	}
}

// holds reports whether new messages queue behind one that asks for a receipt.
func (s *receiptState) holds() bool {
	return s.pending != 0 || s.delivered < s.arrived && asksForReceipt(s.delivered)
}

// declineWaiting declines the messages that no courier has taken, once the last call is made.
func (w world) declineWaiting(s *receiptState) {
	for i := s.delivered; i < s.arrived && s.lastCall && !w.is("nothing-is-declined"); i++ {
		if asksForReceipt(i) && s.answers[i] == unanswered && (i > s.delivered || !s.decoding) {
			s.answers[i] = declining
		}
	}
}

func (w world) courierSteps(s *receiptState, step stepper) {
	waiting := s.delivered < s.arrived && !s.decoding && !s.closed
	small := waiting && !asksForReceipt(s.delivered)
	takesMore := !s.lastCall || w.is("nothing-is-declined") || w.is("declined-and-delivered")
	step(waiting && !small && s.pending == 0 && takesMore, "a courier begins to decode", func(t *receiptState) {
		t.decoding = true
		t.beganLate = t.lastCall && !w.is("declined-and-delivered")
	})
	step(s.decoding, "the courier delivers", func(t *receiptState) {
		t.decoding = false
		t.delivered++
		t.pending = t.delivered
		t.deliveredLate = t.replaced
	})
	step(small, "a small message is delivered", func(t *receiptState) { t.delivered++ })
	step(s.pending != 0 && !s.closed && (!small || w.is("receipt-passes-small-message")), "the receipt is sent", func(t *receiptState) {
		t.answers[t.pending-1] = max(t.answers[t.pending-1], confirming)
		t.pending = 0
	})
}
