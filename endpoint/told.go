package endpoint

import (
	"time"

	"go.uber.org/zap"

	"railyard/internal/feature"
	"railyard/wire"
)

// This file: how the two ends of a session tell each other of devices that have changed since the handshake. The side that accepts tells
// its devices, the opener which rails it has. It is a message like others, so that it arrives once whatever rails die; but its
// target is the endpoint, and no actor can have that name.

const (
	devicesTarget = "railyard-$devices"
	devicesType   = "railyard.wire.Devices"
)

// tell tells the peer what it has not been told yet.
func (a *endpointActor) tell() {
	e := a.e
	local := e.m.nics.Snapshot()
	news := &wire.Devices{}
	e.mu.Lock()
	switch {
	case !e.hs.agreed || e.over() != nil:
	case !e.hs.opener && local.Serial > e.inventory.toldSerial && !e.s.Has(feature.Paths): // otherwise the path report has them
		e.inventory.toldSerial = local.Serial
		news.Serial, news.Devices = local.Serial, local.Devices
	case e.hs.opener && a.serial > a.said:
		a.said, news.Serial = a.serial, a.serial
		for _, r := range e.rails {
			if r != nil {
				news.Rails = append(news.Rails, uint32(r.id))
			}
		}
	}
	e.mu.Unlock()
	if news.GetSerial() != 0 {
		e.sendDevices(news)
	}
	e.sendReport()
}

func (e *Endpoint) sendDevices(news *wire.Devices) {
	payload, err := wire.AppendDevices(nil, news)
	if err == nil {
		err = e.send(&Outgoing{Target: NewRefOnce(devicesTarget), Type: NewRefOnce(devicesType), System: true, Payload: payload})
	}
	if err != nil {
		e.log.Warn("cannot send a NIC update to the peer", zap.Error(err))
	}
}

// hearDevices takes what the peer tells, from a connection's reader. Only the newest is kept until the actor comes to it.
func (e *Endpoint) hearDevices(payload []byte) {
	told, err := wire.ParseDevices(payload)
	if err != nil {
		e.log.Warn("malformed NIC update from the peer", zap.Error(err))
		return
	}
	if e.hearSteering(told) {
		return
	}
	if len(told.GetPaths()) > 0 {
		e.hearReport(told.GetPaths())
		return
	}
	e.mu.Lock()
	news := e.learn(told)
	e.mu.Unlock()
	if news {
		e.root.Send(e.pid, &devicesTold{})
	}
}

// learn takes over what the peer tells if it is newer; true: the actor has to look at it. Called with the lock held.
func (e *Endpoint) learn(told *wire.Devices) bool {
	if told.GetSerial() <= e.inventory.serial && e.inventory.devices != nil {
		return false
	}
	waiting := e.inventory.news != nil
	e.inventory.serial, e.inventory.news = told.GetSerial(), told
	if e.hs.opener {
		e.inventory.devices = told.GetDevices()
	}
	return !waiting
}

// pace bounds how often the peer can make this side look at changed devices, and so dial: the first time at once, then the less often the
// more often it changes.
type pace struct {
	last, gap time.Duration
	began     bool
}

// The gap between two looks, at least and at most.
const (
	paceMin = 250 * time.Millisecond
	paceMax = 16 * time.Second
)

// wait is how long until the next look.
func (p *pace) wait(now time.Duration) time.Duration {
	if !p.began {
		return 0
	}
	return max(p.last+p.gap-now, 0)
}

// took notes a look. Changes that follow each other sooner than twice the gap make it twice as long.
func (p *pace) took(now time.Duration) {
	if p.began && now-p.last <= 2*p.gap {
		p.gap = min(2*p.gap, paceMax)
	} else {
		p.gap = paceMin
	}
	p.last, p.began = now, true
}
