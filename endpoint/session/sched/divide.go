package sched

import (
	"math"
	"time"
)

// fastCarriers describes the carriers that are not clearly slower than the fastest. Prices are in seconds per byte.
type fastCarriers struct{ leastPrice, meanPrice float64 }

func newFastCarriers(carriers []*Path) fastCarriers {
	f := fastCarriers{leastPrice: math.Inf(1)}
	for _, p := range carriers {
		f.leastPrice = min(f.leastPrice, p.perByte)
	}
	count := 0.0
	for _, p := range carriers {
		if f.includes(p.perByte) {
			count++
			f.meanPrice += (p.perByte - f.meanPrice) / count
		}
	}
	return f
}

func (f fastCarriers) includes(price float64) bool { return price < f.leastPrice*clearGain }

// sustainedRate averages a path's rate over the time for which it has recently had data in flight. The rate that steers small traffic rises
// with one quick sample, which may be the burst of a shaper that has rested. A share by that rate would overrun the path, and let the
// others rest in turn.
type sustainedRate struct {
	bytes      float64
	area       float64 // bytes in flight × seconds
	busy, late float64 // seconds with data in flight, and those of them in which it has queued
}

func (r *sustainedRate) add(bytes, inFlight uint64, elapsed time.Duration, late bool) {
	r.bytes += float64(bytes)
	r.area += float64(inFlight) * elapsed.Seconds()
	r.busy += elapsed.Seconds()
	if late {
		r.late += elapsed.Seconds()
	}
}

func (r *sustainedRate) fade(keep float64) {
	*r = sustainedRate{bytes: r.bytes * keep, area: r.area * keep, busy: r.busy * keep, late: r.late * keep}
}

// price returns the seconds per byte, or 0 unless data has queued. The time of data that has not is mostly its round trip.
//
// The part of the bytes' time in flight that the round trip explains is left out. Otherwise a long path would seem slower the less it got.
func (r *sustainedRate) price(roundTrip time.Duration) float64 {
	if r.late < sampleTime.Seconds() || r.bytes < sampleBytes {
		return 0
	}
	return r.withoutRoundTrip(r.busy/r.bytes, roundTrip)
}

// withoutRoundTrip returns the part of a price that the round trip does not explain.
func (r *sustainedRate) withoutRoundTrip(price float64, roundTrip time.Duration) float64 {
	stay := r.area / r.bytes
	return price * max(1-roundTrip.Seconds()/stay, 0)
}

// Outlook says how a carrier would deliver more bulk data: at Rate bytes per second, from Start on. That is in seconds, as Path.Finish
// counts them, and is infinite if the carrier takes nothing now.
type Outlook struct {
	Start, Rate float64
	// Late is the mean time, in seconds, by which it has recently missed such an outlook.
	Late float64
}

// Outlook returns the carrier's outlook behind its backlog and so many further bytes. full says that it may have no more in flight.
//
// Rates are noisy, and a transfer ends with its slowest part. So the carriers that are not clearly slower than the fastest count with their
// mean rate, or with less if a queue has shown that.
// A full carrier counts with the rate that it has shown: no more data can test a guess that it is faster.
func (p *Path) Outlook(now time.Duration, further uint64, full bool) Outlook {
	backlog, sustained := p.backlog(), p.sustained.price(p.rtt.value)
	// Parts that are too short to queue do not lower the rate.
	price := max(p.price(backlog), p.transit.least, sustained)
	if fast := p.s.fast; fast.includes(price) && (price < fast.meanPrice || !p.rate.limit) {
		price = fast.meanPrice
	}
	// The rate of a lone transfer includes its round trip, so a fast path would seem the slower the more the others take.
	if r := &p.sustained; p.rate.limit && !p.lossy() && r.area > 0 {
		if net := max(r.withoutRoundTrip(price, p.rtt.value), p.transit.least, sustained); net > 0 && net*tolerance < price {
			price = net
		}
	}
	if shown := max(p.rate.value, p.BurstRate()); full && shown > 0 {
		price = max(price, 1/shown)
	}
	if p.exhausted() {
		return Outlook{Start: math.Inf(1), Rate: 1 / price}
	}
	return Outlook{Start: (p.waiting(now, backlog, price)+float64(further))*price + p.delay, Rate: 1 / price, Late: p.lateBy}
}

// waiting returns the bytes of a backlog that delay new data. On a long path, most have left already and only await their Ack. They are
// left out, up to a round trip of them, unless the path has shown a queue.
func (p *Path) waiting(now time.Duration, backlog uint64, price float64) float64 {
	all := float64(backlog)
	if p.rate.limit {
		return all
	}
	unsent := 0.0
	if left := p.sentBy - now.Seconds(); left > 0 {
		unsent = left / p.perByte
	}
	return min(all, max(unsent, all-(p.rtt.value-rttNoise).Seconds()/price))
}

// Finish returns when n bytes would be delivered.
func (o Outlook) Finish(n uint64) float64 { return o.Start + float64(n)/o.Rate }

// By returns the bytes that would be delivered by a time.
func (o Outlook) By(t float64) float64 {
	if t <= o.Start {
		return 0
	}
	return (t - o.Start) * o.Rate
}

// Together returns when some carriers would have delivered n bytes, if those were divided so that all that take part finish at once.
// The result is infinite if none of them takes data.
func Together(carriers []Outlook, n uint64) float64 {
	// Each round leaves out those that could not start before the previous round's end, and so finds an earlier one.
	for end := math.Inf(1); ; {
		bytes, rate := float64(n), 0.0
		for _, o := range carriers {
			if o.Start < end {
				bytes += o.Start * o.Rate
				rate += o.Rate
			}
		}
		if rate == 0 || bytes/rate >= end {
			return end
		}
		end = bytes / rate
	}
}
