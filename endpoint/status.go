package endpoint

import (
	"railyard/endpoint/railset"
	"railyard/rail"
)

// ErrSharedNIC is wrapped by the cause of a DeviceWarning about rails that depend on the same NIC. The text has the commands that
// separate them.
var ErrSharedNIC = railset.ErrSharedNIC

// Rails returns the status of each rail in order of its number, including rails that never connected.
func (e *Endpoint) Rails() (list []rail.Status) {
	e.inspect(func() { list = e.rails.snapshot().Status(e.m.now(), e.s) })
	here := e.m.nics.Snapshot()
	for i := range list {
		st := &list[i]
		k := here.Index(st.Local)
		if st.Kind == "" && k >= 0 { // the peer has dialed it
			st.Kind = here.Bindings[k].Kind
		}
		if kind := e.m.cfg.Kinds[st.Kind]; kind != nil {
			st.Kind = kind.Name()
		}
		// A missing NIC explains more than the dial error that follows from it.
		if k >= 0 && here.Missing[k] != nil && st.State != rail.Up && st.State != rail.Probation {
			st.Reason = here.Missing[k].Error()
		}
	}
	return list
}

// IndependentPaths returns how many of the rails that are up share no physical NIC with each other, at either host and in either
// direction. With 2 or more, traffic continues when any one NIC fails. Bridges, bonds, VLANs and tunnels are followed to their ports,
// and an interface that cannot be followed is taken to share them all. Switches and routers are not considered. An address without an
// interface (loopback, a custom transport) counts as a NIC of its own. Standby rails count, and drained ones do not.
func (e *Endpoint) IndependentPaths() int { return e.currentRails().IndependentPaths() }
