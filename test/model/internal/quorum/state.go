package quorum

import (
	"iter"
	"math/bits"
	"strings"
)

// Sizes of the model.
const (
	most     = 5 // addresses
	versions = 4 // of the list, with the empty one
	quorum   = 2 // Config.Quorum
)

// set is a set of processes. Bit i is the latest process at address i, and bit i+former is the one before it.
type set uint16

const former = 8

func only(address uint8) set { return 1 << address }

func (s set) has(address uint8) bool { return s&only(address) != 0 }
func (s set) size() int              { return bits.OnesCount16(uint16(s)) }
func (s set) lowest() uint8          { return uint8(bits.TrailingZeros16(uint16(s))) }

func (s set) all() iter.Seq[uint8] {
	return func(yield func(uint8) bool) {
		for rest := s; rest != 0 && yield(rest.lowest()); {
			rest &= rest - 1
		}
	}
}

// subsets yields the set itself first, and the empty one last.
func (s set) subsets() iter.Seq[set] {
	return func(yield func(set) bool) {
		for sub := s; yield(sub) && sub != 0; {
			sub = (sub - 1) & s
		}
	}
}

// String writes the addresses, with a minus before that of a former process.
func (s set) String() string {
	var text []byte
	for i := range s.all() {
		if i >= former {
			text = append(text, '-')
		}
		text = append(text, '0'+i%former, ' ')
	}
	return strings.TrimSpace(string(text))
}

// list is a list of voters. Of its order only the first matters.
type list struct{ seats, first set }

func (l list) String() string {
	return strings.TrimSpace(l.first.String() + " " + (l.seats &^ l.first).String())
}

// signal is what each ping and answer shows of its sender.
type signal struct {
	voters, next                list
	version, promised, accepted uint8
}

type member struct {
	signal
	// ballot is its own, as long as it has seen no higher one.
	ballot uint8
	// With views: the others that it lists, that it has heard from since the first watched lease began, and that have granted its own.
	listed, heard, granted set
}

type state struct {
	members [most]member
	running set
	// used has the addresses at which a process has been started.
	used set
	// holders have taken the watched leases. The orphans among them have a grant from a process that has exited since.
	holders, orphans set
	// delayed is a signal under way, if its version or ballot is set.
	delayed signal
	// decided is the list of each version, and drawn has a bit for each ballot that has been picked in it.
	decided [versions]list
	drawn   [versions]uint8
	forked  bool
	spent   budget
}

// budget counts the events that a setting bounds.
type budget struct{ ballots, exits, restarts, delays, removals uint8 }

// rename applies a function to every set of processes.
func (s *state) rename(to func(set) set) {
	lists := func(l *list) { l.seats, l.first = to(l.seats), to(l.first) }
	for i := range s.members {
		m := &s.members[i]
		lists(&m.voters)
		lists(&m.next)
		m.listed, m.heard, m.granted = to(m.listed), to(m.heard), to(m.granted)
	}
	for i := range s.decided {
		lists(&s.decided[i])
	}
	lists(&s.delayed.voters)
	lists(&s.delayed.next)
}
