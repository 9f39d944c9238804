package endpoint

import (
	"context"

	"railyard/internal/paths"
	"railyard/rail"
	"railyard/wire"
)

// This file is the only way in which handshakes, searches and NIC tracking read or change an endpoint's rails. Unless a method says
// otherwise, it is called without the endpoint's lock.

// railEnds returns the addresses of a rail, and whether its local socket is bound to a NIC. It is called with the lock held.
func (e *Endpoint) railEnds(id wire.RailID) (local, remote string, pinned bool) {
	if r := e.record(id); r != nil {
		return r.local, r.remote, r.path.PinLocal
	}
	return "", "", false
}

// admitRail returns why the peer's connection on a path may not become a rail, or else the serial to pass to acceptRail. A session's
// first rail may use any path.
func (e *Endpoint) admitRail(path paths.Path, first bool) (serial uint64, excluded error) {
	e.look(func() {
		if serial = e.inventory.serial; !first {
			excluded = e.exclusion(e.policyOf(path))
		}
	})
	return serial, excluded
}

// acceptRail hands a connection whose handshake is complete to its rail. It returns false if the endpoint has ended.
func (e *Endpoint) acceptRail(id wire.RailID, path paths.Path, serial uint64, m *rail.Accepted) bool {
	return e.submit(&accepted{id: id, path: path, serial: serial, message: m})
}

// helloReceived records what a hello from the address from says about the opener, and returns the path report for the answer.
// nicSerial is the serial of the NIC list in that answer. It may block for route lookups.
func (e *Endpoint) helloReceived(h *wire.Hello, from string, nicSerial uint64) (report []byte) {
	e.mu.Lock()
	e.inventory.devices = h.GetDevices()
	e.inventory.toldSerial = max(e.inventory.toldSerial, nicSerial)
	e.network.sameHost = e.m.nics.Snapshot().IsLocal(from)
	e.mu.Unlock()
	if !h.GetFirst() {
		return e.handshakeReport()
	}
	e.survey()
	report, serial := e.report(0)
	if serial == 1 { // later ones are also sent as messages, in case this answer is lost
		e.markReported(serial)
	}
	return report
}

// answerReceived records what an authentic, positive answer says about the peer, and returns the path report for the confirmation.
// It is called once the session has its protocol, and may block for route lookups.
func (e *Endpoint) answerReceived(h *wire.Hello, a *wire.Answer) (report []byte) {
	e.mu.Lock()
	first := e.network.entry.Address == ""
	if r := e.record(wire.RailID(h.GetRail())); r != nil && first {
		e.enter(r, a.GetDevice())
	}
	news := e.learn(&wire.Devices{Serial: a.GetSerial(), Devices: a.GetDevices()})
	if first { // the survey below covers them
		news, e.inventory.news = false, nil
	}
	e.mu.Unlock()
	if news {
		e.root.Send(e.pid, &devicesTold{})
	}
	if h.GetFirst() {
		e.hearReport(a.GetPaths())
		e.survey()
		e.root.Send(e.pid, &agreed{})
	} else {
		e.hearHandshakeReport(a.GetPaths())
	}
	return e.handshakeReport()
}

// confirmReceived returns once the rails obey the path report of a confirmation, if it has one.
func (e *Endpoint) confirmReceived(report []byte) { e.hearHandshakeReport(report) }

// probeReceived takes the path report of an authentic probe hello, which may have none.
func (e *Endpoint) probeReceived(report []byte) {
	if len(report) == 0 { // a check, which may have added to the ARP cache
		e.root.Send(e.pid, &resurvey{})
		return
	}
	for _, r := range e.records() { // a report comes this way only while all rails are silent at the peer
		if r.pid != nil {
			e.root.Send(r.pid, &rail.PeerHearsNothing{})
		}
	}
	e.hearReport(report)
}

// probeReport returns the path report to send to a silent opener, or nil if it would say nothing new.
func (e *Endpoint) probeReport() []byte {
	var implied uint64
	e.look(func() { implied = e.network.implied })
	report, _ := e.report(implied)
	return report
}

// yieldRails stops the rails that dial, because the peer's session has replaced ours.
func (e *Endpoint) yieldRails() { e.root.Send(e.pid, &yielded{}) }

// probeRails makes all rails send a heartbeat, so that idle ones soon notice a peer that is gone.
func (e *Endpoint) probeRails() {
	for _, r := range e.records() {
		if r.pid != nil {
			e.root.Send(r.pid, &rail.Probe{})
		}
	}
}

// nicsChanged reports a change of the node's addresses or routes. back are the addresses that have returned.
func (e *Endpoint) nicsChanged(back []string) { e.root.Send(e.pid, &devicesChanged{back: back}) }

// railFailure returns the latest failure of any rail, or nil.
func (e *Endpoint) railFailure() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.lastFailure
}

// railDialer is a transport that dials on the path of one rail.
type railDialer struct {
	rail.Kind
	e *Endpoint
	r *railRecord
}

// Dial implements rail.Kind.
func (k railDialer) Dial(ctx context.Context, _, _ string) (rail.Conn, error) {
	var d paths.Dial
	var excluded error
	if k.e.look(func() { d, excluded = k.r.dial, k.e.exclusion(k.e.policyOf(k.r.path)) }); excluded != nil {
		return nil, excluded
	}
	return k.e.m.locator.Dial(ctx, d)
}
