package sched

import (
	"math"
	"slices"
	"time"
)

const (
	// The loss ratio covers about the last lossPackets packets or lossCount losses, whichever is less, but at least memory.
	lossPackets = 3000
	lossCount   = 12
	// A fault has begun if the last latestPackets have surprise times the losses that the history explains, and surprise more.
	latestPackets = 300
	surprise      = 4
	// healedAfter is how many expected losses must fail to occur for the past to be forgotten. Chance does that once in 400 times.
	healedAfter = 6
	// A few losses are no sign of a fault among maxLatest packets or more, which a fast path sends within one sample.
	maxLatest = lossPackets / 2
	// The retransmissions of one burst of loss can fall into burstSamples samples.
	burstSamples = 2
)

// packets counts packets with a fading memory.
type packets struct {
	sent, lost float64
	// largest are the largest parts of lost that single samples have brought, in ascending order.
	largest [burstSamples + 1]float64
}

func (c *packets) add(fade, sent, lost float64) {
	keep := math.Exp(-fade)
	c.sent, c.lost = c.sent*keep+sent, c.lost*keep+lost
	for i := range c.largest {
		c.largest[i] *= keep
	}
	c.largest[0] = max(c.largest[0], lost)
	slices.Sort(c.largest[:])
}

// lossEstimate tracks the transport's retransmissions. A low ratio shows only in many packets, but a fault or a repair must show soon.
// So the long history is dropped when the latest packets contradict it.
type lossEstimate struct {
	packets
	latest packets
	clean  float64 // packets since the latest loss
	// fade is how far the time that has passed allows the history to fade.
	fade float64
	at   time.Duration
}

// ratio returns the fraction of packets that are lost. The burstSamples with the most losses count at most surprise times as much as
// the next: a burst such as ends TCP's slow start is no fault, but would keep data off the path for seconds.
func (l *lossEstimate) ratio() float64 {
	burst := 0.0
	for _, lost := range l.largest[1:] {
		burst += max(lost-surprise*l.largest[0], 0)
	}
	return min(max(l.lost-burst, 0)/max(l.sent, 1), 1)
}

func (l *lossEstimate) add(now time.Duration, sent, lost float64) {
	allowed := min(l.fade+float64(now-l.at)/float64(memory), 1)
	fade := min(sent/lossPackets+lost/lossCount, allowed)
	l.fade, l.at = allowed-fade, now
	l.packets.add(fade, sent, lost)
	l.latest.add(sent/latestPackets, sent, lost)
	if lost > 0 {
		l.clean = 0
		before := (l.lost - l.latest.lost) / max(l.sent-l.latest.sent, 1)
		if l.latest.sent < maxLatest && l.latest.lost > surprise*(1+before*l.latest.sent) {
			l.packets = l.latest
		}
		return
	}
	l.clean += sent
	if l.clean*l.lost > healedAfter*l.sent || l.clean > healedAfter*lossPackets {
		l.packets, l.latest = packets{sent: min(l.sent, l.clean)}, packets{sent: l.latest.sent}
	}
}

// Transmitted records how many packets the transport has sent, and how many it has lost, since the last call.
func (p *Path) Transmitted(now time.Duration, sent, lost uint64) {
	p.loss.add(now, float64(sent), float64(lost))
}
