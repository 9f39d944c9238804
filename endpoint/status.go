package endpoint

import (
	"railyard/rail"
	"railyard/wire"
)

// record gives what is known of a rail; nil: nothing. Called with the lock held.
func (e *Endpoint) record(id wire.RailID) *railRecord {
	if int(id) >= len(e.rails) {
		return nil
	}
	return e.rails[id]
}

// eachRail iterates over the rails. Called with the lock held.
func (e *Endpoint) eachRail(yield func(*railRecord) bool) {
	for _, r := range e.rails {
		if r != nil && !yield(r) {
			return
		}
	}
}

// devicesOf names a rail's two devices. Called with the lock held.
func (e *Endpoint) devicesOf(id wire.RailID) (local, remote string) {
	if r := e.record(id); r != nil {
		return r.local, r.remote
	}
	return "", ""
}

// records copies the list of rails.
func (e *Endpoint) records() []railRecord {
	e.mu.Lock()
	defer e.mu.Unlock()
	var list []railRecord
	for _, r := range e.rails {
		if r != nil {
			list = append(list, *r)
		}
	}
	return list
}

// Rails returns the status of each rail in order of its number, including rails that never connected.
func (e *Endpoint) Rails() []rail.Status {
	e.mu.Lock()
	defer e.unlock()
	now, here := e.m.now(), e.m.nics.Snapshot()
	var list []rail.Status
	for _, r := range e.rails {
		if r == nil {
			continue
		}
		l := e.s.Lane(r.id)
		st := r.status
		st.ID, st.Peer, st.Local, st.Remote, st.Since = r.id, e.address, r.local, r.remote, now-r.since
		if r.kind != nil {
			st.Kind = r.kind.Name()
		}
		st.Rate, st.RoundTrip, st.BytesOut, st.BytesIn = l.Rate, l.RoundTrip, l.BytesOut, l.BytesIn
		e.updatePolicy(r)
		st.Role, st.Drained, st.OutOfService = rail.Role(r.use.policy.Role), r.use.policy.Drained, r.use.outOfService()
		g := l.Current()
		switch {
		case l.Up():
			st.State, st.Reason, st.Weight = rail.Up, "", l.Weight()
			if r.rampTill > now || l.OnProbation(now) {
				st.State = rail.Probation
			}
		case g != nil && g.Suspect():
			st.State = rail.Suspect
		case g != nil:
			st.State = rail.Down
		default:
			st.State = rail.Connecting
		}
		if k := here.Index(r.local); k >= 0 && here.Missing[k] != nil && st.State != rail.Up && st.State != rail.Probation {
			st.Reason = here.Missing[k].Error()
		}
		if g != nil {
			st.Generation, st.BytesInFlight, st.Checksums = uint64(g.ID), g.BytesInFlight(), g.Checksums()
		}
		list = append(list, st)
	}
	return list
}
