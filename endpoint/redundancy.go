package endpoint

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/paths"
)

// ErrSharedNIC is wrapped by the cause of a DeviceWarning about rails that depend on the same NIC. The text has the commands that
// separate them.
var ErrSharedNIC = errors.New("rails share a NIC")

// IndependentPaths returns how many of the rails that are up share no NIC with each other, at either host and in either direction. With
// 2 or more, traffic continues when any one NIC fails. Switches and routers are not considered. An address whose NIC is unknown
// (loopback, a custom transport, a peer without the feature "paths") counts as a NIC of its own. Standby rails count, and
// drained ones do not.
func (e *Endpoint) IndependentPaths() int {
	t, up := e.railPaths(e.inService)
	return t.Independent(up)
}

func (e *Endpoint) isUp(r *railRecord) bool { return e.s.Lane(r.id).Up() }

func (e *Endpoint) inService(r *railRecord) bool { return e.isUp(r) && !r.use.outOfService() }

// railPaths returns the topology and the paths of some rails. It calls keep with the lock held.
func (e *Endpoint) railPaths(keep func(*railRecord) bool) (t *paths.Topology, list []paths.Path) {
	e.mu.Lock()
	defer e.unlock()
	if t = e.network.topology; t == nil {
		t = &paths.Topology{}
	}
	for _, r := range e.rails {
		if r == nil || !keep(r) {
			continue
		}
		if p := e.advertisedPath(r.path); !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return t, list
}

// advertisedPath returns a rail's path as the topology names it. The acceptor knows the opener's end by the address that it is bound to.
// Called with the lock held.
func (e *Endpoint) advertisedPath(p paths.Path) paths.Path {
	if t := e.network.topology; t != nil && !e.hs.opener {
		if i := slices.IndexFunc(t.Remote.Addresses, func(a paths.Address) bool { return a.Bound == p.Remote }); i >= 0 {
			p.Remote = t.Remote.Addresses[i].Address
		}
	}
	return p
}

// warnOfUnnamed warns if data leaves by a NIC that the configuration does not name, which happens only if no named NIC has a route.
func (a *endpointActor) warnOfUnnamed() {
	t, up := a.e.railPaths(a.e.inService)
	for _, p := range up {
		if nic := t.UnnamedEgress(p); nic != "" && a.e.m.nics.NamesNICs() {
			a.warn("data leaves by a NIC that is not named", p.Pair,
				fmt.Errorf("no NIC in Config.Rails has the route to %s, so data leaves by %q; name it as contact-only to forbid that",
					a.e.address, nic))
		}
	}
}

// assessAfter leaves time for a pinned dial to fail and for its fallback to come up.
const assessAfter = 2500 * time.Millisecond

func (a *endpointActor) assessLater(ctx actor.Context) {
	if e := a.e; a.assess == nil && e.m.nics.HasRoutes() {
		self := ctx.Self()
		a.assess = time.AfterFunc(assessAfter, func() { e.root.Send(self, &assess{}) })
	}
}

// warnOfSharing warns if host settings keep the rails from being as independent as the NICs allow.
func (a *endpointActor) warnOfSharing() {
	e := a.e
	t, up := e.railPaths(e.isUp)
	have, possible := t.Independent(up), min(len(t.Local.NICs()), len(t.Remote.NICs()))
	if have == 0 || have >= possible || t.SameHost {
		return
	}
	_, worked := e.railPaths(func(r *railRecord) bool { return r.everUp }) // a cut cable is no fault of the settings
	fixes, advice := t.Fixes(worked), ""
	if len(fixes.Local) > 0 {
		advice += "; on this host run: " + strings.Join(fixes.Local, " && ")
	}
	if len(fixes.Remote) > 0 {
		advice += "; on the peer run: " + strings.Join(fixes.Remote, " && ")
	}
	if advice != "" {
		a.warn("fewer independent paths than NICs", paths.Pair{},
			fmt.Errorf("%w: %d of %d possible paths to %s are independent%s", ErrSharedNIC, have, possible, e.address, advice))
	}
}
