package endpoint

import (
	"sync"
	"time"
)

// This file answers the peers that ask whether their stalled senders may be part of a wait cycle (endpoint/flow/outbound/chain.go).

// inquiryPause separates two rounds of answers. Each takes the lock of every endpoint.
const inquiryPause = 20 * time.Millisecond

// inquiries holds the endpoints whose peers wait for an answer.
type inquiries struct {
	mu        sync.Mutex
	from      map[*Endpoint]bool
	answering bool
}

// add reports whether the caller must start a goroutine that answers.
func (q *inquiries) add(e *Endpoint) (start bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.from == nil {
		q.from = make(map[*Endpoint]bool)
	}
	q.from[e] = true
	start, q.answering = !q.answering, true
	return start
}

// take empties the set. If it was empty, the goroutine that answers must end.
func (q *inquiries) take() (from map[*Endpoint]bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	from, q.from = q.from, nil
	q.answering = from != nil
	return from
}

func (m *Manager) answerInquiries() {
	for from := m.inquiries.take(); from != nil; from = m.inquiries.take() {
		longest := m.longestChain()
		for e := range from {
			e.locked(func(now time.Duration) { e.outbox.AnswerInquiry(now, longest) })
		}
		time.Sleep(inquiryPause)
	}
}

// longestChain returns how many nodes this one waits for in a row, as far as it knows.
func (m *Manager) longestChain() (longest uint64) {
	called := m.cfg.Host.CalledPeers()
	for _, e := range m.all() {
		e.locked(func(now time.Duration) { longest = max(longest, e.outbox.Chain(now, called[e])) })
	}
	return longest
}
