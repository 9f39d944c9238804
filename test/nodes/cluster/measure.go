package main

import (
	"fmt"
	"testing"
	"time"
)

// measure prints how long a large cluster takes to form, and to lose and regain a fifth of its members.
func measure(t *testing.T, size int) {
	const limit = time.Minute
	w := newWorld(1, &totals{faults: make(map[string]int)})
	w.size = size
	w.measuring = true
	w.build(t)
	w.together = true
	all := w.nodes(false)
	for _, i := range all {
		w.start(i)
	}
	fmt.Printf("%d members that start together agree after %v\n", size, w.awaitAgreement(limit, all))

	const period = 5 * time.Second
	time.Sleep(period)
	messages, bytes := w.sent(all)
	time.Sleep(period)
	messagesAfter, bytesAfter := w.sent(all)
	memberSeconds := uint64(size) * uint64(period/time.Second)
	fmt.Printf("just after the start, a member sends %d messages and %d kB a second, including protoactor's gossip\n",
		(messagesAfter-messages)/memberSeconds, (bytesAfter-bytes)/memberSeconds/1000)

	lost := w.pick(all, size/5)
	rest := except(all, lost)
	before := w.views(rest)[0]
	killed := w.killTogether(lost)
	fmt.Printf("%d killed members are removed after %v\n", len(lost), w.awaitAgreement(limit, rest))
	killed()
	for _, i := range lost {
		w.start(i)
	}
	fmt.Printf("they are back %v after their restart\n", w.awaitAgreement(limit, all))
	w.requireKept(before, rest)
	w.end()
}

func (w *world) sent(nodes []int) (messages, bytes uint64) {
	for _, i := range nodes {
		totals := w.members[i].Snapshot().Totals
		messages += totals.MessagesSent
		bytes += totals.BytesOut
	}
	return messages, bytes
}
