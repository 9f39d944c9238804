// Package problems is not for applications, and may change in any release. It derives a node's overall state from a snapshot, so that the
// page, `railyard top` and scripts agree on it.
//
// Owner: it has no state.
package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"railyard/snapshot"
)

const (
	// slow is the age of a backlog, and the latency of a call, from which either is a problem.
	slow = time.Second
	// ongoing is how long a loss, a refusal or a restart stays a problem.
	ongoing = time.Minute
	// perKind limits the problems of one kind. The snapshot has the others.
	perKind = 2
	// memoryPercent is the use of the memory budget from which it is a problem.
	memoryPercent = 80
)

// finder collects the problems of one snapshot.
type finder struct {
	*snapshot.Node
	found []snapshot.Problem
	kinds map[string]int
}

// Of returns a node's problems, the critical ones first.
func Of(n *snapshot.Node) []snapshot.Problem {
	f := finder{Node: n, kinds: make(map[string]int)}
	f.cluster()
	f.store()
	f.overload()
	f.backlogs()
	f.losses()
	f.peers()
	f.drains()
	f.memory()
	f.shed()
	f.restarts()
	f.failedCalls()
	f.calls()
	f.certificates()
	critical := slices.DeleteFunc(slices.Clone(f.found), func(p snapshot.Problem) bool { return !p.Critical })
	return append(critical, slices.DeleteFunc(f.found, func(p snapshot.Problem) bool { return p.Critical })...)
}

func (f *finder) add(kind string, critical bool, format string, args ...any) {
	if f.kinds[kind]++; f.kinds[kind] <= perKind {
		f.found = append(f.found, snapshot.Problem{Kind: kind, Critical: critical, Text: fmt.Sprintf(format, args...)})
	}
}

func (f *finder) overload() {
	if f.Overloaded {
		f.add("overload", false, "This node is short of CPU time, so its answers are late on all rails.")
	}
}

func (f *finder) backlogs() {
	for _, b := range f.Actors.Backlogs {
		if b.Age < slow {
			continue
		}
		from := ""
		if len(b.Senders) > 0 {
			if from = " from " + f.name(b.Senders[0].Peer); b.Peers > 1 {
				from = fmt.Sprintf(" from %d peers, most%s", b.Peers, from)
			}
		}
		f.add("backlog", false, "Actor %s is %s behind: %s (%s)%s.",
			b.Actor, span(b.Age), plural(b.Messages, "message"), size(b.Bytes), from)
	}
}

// causes completes the sentence about a loss.
var causes = map[snapshot.LossCause]string{
	snapshot.LostNoCredit:     "no credit, because it or its node is too slow",
	snapshot.LostUnreachable:  "its node is unreachable",
	snapshot.LostSessionEnded: "the session ended, though some may have arrived",
	snapshot.LostInvalid:      "they cannot be encoded, or are too large",
	snapshot.LostRefused:      "its node refused them",
	snapshot.LostNoActor:      "it does not exist",
	snapshot.LostMailboxFull:  "its mailbox is full",
}

func (f *finder) losses() {
	for _, l := range f.Actors.Losses {
		if f.At.Sub(l.Last) >= ongoing {
			continue
		}
		where := "at"
		if l.Inbound {
			where = "from"
		}
		f.add("loss", true, "Lost %s for actor %s %s %s: %s.", plural(l.Count, "message"), l.Actor, where, f.name(l.Peer),
			cmp.Or(causes[l.Cause], string(l.Cause)))
	}
}

func (f *finder) peers() {
	var cutOff, lastResort, degraded []string
	var failed []railStates
	for i := range f.Endpoints {
		switch s := railStatesOf(&f.Endpoints[i]); {
		case s.working == 0 && s.drainedUp > 0:
			lastResort = append(lastResort, s.peer)
		case s.working == 0 && (len(s.down) > 0 || s.outOfService > 0 && s.outOfService == len(f.Endpoints[i].Rails)):
			cutOff = append(cutOff, s.peer)
		case len(s.down) > 0:
			failed = append(failed, s)
		case s.degraded:
			degraded = append(degraded, s.peer)
		}
	}
	f.addPeers("peer", true, "No rail works to", cutOff)
	f.addPeers("drain", true, "Only drained rails are up to", lastResort)
	lost := slices.Clone(f.LostPeers)
	if len(lost) > 0 {
		lost[0] = f.name(lost[0]) // the others are only counted
	}
	f.addPeers("peer", false, "Lost without a goodbye in the last hour:", lost)
	if len(failed) == 1 {
		f.add("rail", false, "%s.", failed[0].failure())
	} else if len(failed) > 1 {
		f.add("rail", false, "%s. Rails to %s are down too.", failed[0].failure(), plural(len(failed)-1, "other peer"))
	}
	f.addPeers("rail", false, "Rails are lossy or slow to", degraded)
}

func (f *finder) drains() {
	var drained []string
	all := true
	for _, nic := range f.NICs {
		all = all && nic.Drained
		if nic.Drained && !slices.Contains(drained, nic.Name) { // a NIC has an entry for each of its addresses
			drained = append(drained, nic.Name)
		}
	}
	switch names := strings.Join(drained, ", "); {
	case len(drained) == 0:
	case all:
		f.add("drain", true, "%s drained, and none in service: %s.", plural(len(drained), "NIC"), names)
	default:
		f.add("drain", false, "%s drained: %s.", plural(len(drained), "NIC"), names)
	}
}

func (f *finder) addPeers(kind string, critical bool, text string, names []string) {
	if len(names) == 1 {
		f.add(kind, critical, "%s %s.", text, names[0])
	} else if len(names) > 1 {
		f.add(kind, critical, "%s %s and %s.", text, names[0], plural(len(names)-1, "other peer"))
	}
}

func (f *finder) memory() {
	m := &f.Memory
	use := fmt.Sprintf("%s of %s", size(m.Used()), size(m.Limit))
	switch {
	case m.WaitingPeers > 0:
		f.add("memory", false, "Memory is short (%s in use): %s must wait.", use, plural(m.WaitingPeers, "peer"))
	case m.Limit > 0 && m.Used() >= m.Limit/100*memoryPercent:
		f.add("memory", false, "Unprocessed messages and unread streams take %s.", use)
	}
	if m.PausedActors > 0 && len(m.Actors) > 0 {
		f.add("memory", false, "Actor %s holds its share of the memory (%s), so its senders wait.",
			m.Actors[0].Name, size(m.Actors[0].Bytes))
	}
}

// stillShedding is how long after its last refusal an actor is said to be overloaded.
const stillShedding = 5 * time.Second

func (f *finder) shed() {
	for _, o := range f.Actors.Overloads {
		switch since := f.At.Sub(o.Last); {
		case since < stillShedding:
			f.add("shed", false, "Actor %s is overloaded, and has refused %s.", o.Actor, plural(o.Count, "call"))
		case since < ongoing:
			f.add("shed", false, "Actor %s was overloaded in the last minute, and has refused %s.", o.Actor, plural(o.Count, "call"))
		}
	}
}

func (f *finder) restarts() {
	for _, r := range f.Actors.Restarts {
		if f.At.Sub(r.Last) < ongoing {
			f.add("restart", false, "Actor %s has had %s: %.120s", r.Actor, plural(r.Count, "restart"), r.Reason)
		}
	}
}

func (f *finder) failedCalls() {
	if c := f.FailedCalls; c.Count > 0 {
		f.add("unanswered", false, "%s got no answer in the last %s. The latest: %.200s", plural(c.Count, "call"),
			span(max(f.At.Sub(c.Since), 0)), c.Error)
	}
}

func (f *finder) calls() {
	c := f.Calls.Slowest
	if c.Parts.Total() < slow {
		return
	}
	took := "took"
	if c.Open {
		took = "has waited"
	}
	where := map[string]string{"credit": "waiting for credit", "network": "in the network", "target": "at the target"}[c.Cause]
	f.add("call", false, "A call to actor %s at %s %s %s, mostly %s.", c.Actor, f.name(c.Peer), took, span(c.Parts.Total()), where)
}

func (f *finder) certificates() {
	for _, c := range f.TLS.Certificates {
		if c.Status != snapshot.CertificateValid {
			f.add("certificate", c.Status == snapshot.CertificateInvalid, "The TLS certificate of the %s is %s.", c.Use, c.Status)
		}
	}
	if f.TLS.ReloadError != "" {
		f.add("certificate", false, "The TLS files cannot be reloaded: %s", f.TLS.ReloadError)
	}
}

// name returns a peer's name, or its address if that is not known.
func (f *finder) name(address string) string {
	if i := slices.IndexFunc(f.Endpoints, func(e snapshot.Endpoint) bool { return e.Peer == address }); i >= 0 {
		return f.Endpoints[i].Name
	}
	return cmp.Or(f.PastNames[address], address)
}

func plural[N int | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func span(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return d.Round(time.Second).String()
}

func size(bytes uint64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%.1f KiB", float64(bytes)/(1<<10))
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}
