package replica

import (
	"fmt"
	"slices"
	"time"
)

// contact is a peer with a connection. It is polled with an Ask for epoch 0, which is harmless to every version: this one replies
// with a Hello, version 1 with a Stand if it has never promised an epoch, and otherwise with a Refused.
type contact struct {
	name    Name
	hello   *Hello // nil until it has replied
	refusal Wait
	poll    time.Duration // when it is polled next
}

func (m *Member) contact(n Name) *contact {
	for _, c := range m.contacts {
		if c.name == n {
			return c
		}
	}
	return nil
}

func (m *Member) hello() Hello {
	return Hello{Format: Format, Name: m.set.Self, Seed: m.set.Seed,
		Volume: m.set.Volume, Size: m.set.Size, Level: m.set.Level, Shared: m.set.Shared,
		Identity: m.state.Identity, Lineage: m.state.Lineage, Founder: m.state.Founder, Used: m.last != Position{},
		Whole: m.whole(), Vouches: m.state.vouches(), Last: m.last,
		Epoch: m.roster.Epoch, Version: m.roster.Version, Members: m.roster.All(),
		Revision: m.revision(), DiskFault: m.disk.fault, DiskDelayed: m.disk.delayed}
}

// Admitted returns the latest Hello of each peer that holds the same volume with the same settings.
func (m *Member) Admitted() []Hello {
	var list []Hello
	for _, c := range m.contacts {
		if slices.Contains(m.up, c.name) {
			list = append(list, *c.hello)
		}
	}
	return list
}

// modern reports whether both this member and n speak version 2.
func (m *Member) modern(n Name) bool {
	c := m.contact(n)
	return c != nil && c.hello != nil && c.hello.Format > 1
}

// revocations is the revision that replicates State.Revoked.
const revocations = 2

// revision returns the Hello.Revision of this member. An owner that sets no DiskTimeout may not know the effects of revision 1.
func (m *Member) revision() int {
	if m.legacy() || m.set.DiskTimeout == 0 {
		return 0
	}
	return deferrals
}

// speaks reports whether both this member and n speak a revision.
func (m *Member) speaks(n Name, revision int) bool {
	return m.modern(n) && min(m.revision(), m.contact(n).hello.Revision) >= revision
}

// revised reports whether both this member and n speak revision 1.
func (m *Member) revised(n Name) bool { return m.speaks(n, 1) }

// legacyPeer returns an admitted peer that speaks version 1, or "".
func (m *Member) legacyPeer() Name {
	for _, n := range m.up {
		if !m.modern(n) {
			return n
		}
	}
	return ""
}

// connected notes that the connection to n has begun or ended.
func (m *Member) connected(n Name, up bool) {
	if m.legacy() {
		m.reach(n, up)
		return
	}
	m.admit(n, false)
	m.contacts = slices.DeleteFunc(m.contacts, func(c *contact) bool { return c.name == n })
	if up {
		m.contacts = append(m.contacts, &contact{name: n})
		m.pollContacts()
	}
}

func (m *Member) pollContacts() {
	for _, c := range m.contacts {
		if m.now < c.poll {
			continue
		}
		c.poll = m.now + m.set.Retry
		if slices.Contains(m.up, c.name) {
			c.poll = m.now + m.set.Stall
		}
		m.send(c.name, Ask{})
	}
}

// screen handles the messages of admission, and reports whether the protocol may see this one.
func (m *Member) screen(from Name, message Message) bool {
	c := m.contact(from)
	if c == nil {
		return m.legacy()
	}
	switch msg := message.(type) {
	case Hello:
		m.greeted(c, msg)
	case Ask:
		if msg.Epoch == 0 {
			m.send(from, m.hello())
			return false
		}
	case Stand:
		if msg.Epoch == 0 {
			m.greeted(c, m.legacyHello(false, msg.Whole))
		}
	case Refused:
		if c.hello == nil || c.hello.Format == 1 && !c.hello.Whole {
			m.greeted(c, m.legacyHello(true, true))
		}
	}
	return slices.Contains(m.up, from)
}

// legacyHello stands in for the Hello of a version 1 member, whose settings cannot be checked.
func (m *Member) legacyHello(used, whole bool) Hello {
	return Hello{Format: 1, Volume: m.set.Volume, Size: m.set.Size, Level: m.set.Level, Shared: m.set.Shared,
		Identity: Identity{Legacy: true}, Used: used, Whole: whole, Vouches: whole}
}

func (m *Member) greeted(c *contact, h Hello) {
	h.Name = c.name
	if c.hello == nil || c.hello.Seed != h.Seed {
		m.admit(c.name, false) // it has restarted: what it promised or held may be gone
		if h.Format > 1 {
			m.send(c.name, m.hello())
		}
	}
	c.hello = &h
	if m.older = without(m.older, c.name); h.Revision < revocations {
		m.older = with(m.older, c.name)
	}
	m.review()
}

// review decides about every peer again.
func (m *Member) review() {
	for _, c := range m.contacts {
		if c.hello == nil {
			continue
		}
		me, id := m.hello(), c.hello.Identity
		var d decision
		if c.hello.Format == 1 && me.Identity.ID != 0 {
			d, c.refusal = m.decideLegacy(c.hello)
			id = me.Identity
			id.Legacy = true
		} else {
			d, c.refusal = decide(&me, c.hello)
		}
		if d == accept {
			m.learn(c.hello.Lineage)
		}
		if d == ignore || d == accept {
			m.admit(c.name, d == accept)
			continue
		}
		if d == rejoin {
			m.startOver()
		}
		m.adopt(id)
		m.review() // ends, because an identity only ever gains an ID, forks or the Legacy flag
		return
	}
}

// decideLegacy decides about a version 1 member once the volume has an ID.
func (m *Member) decideLegacy(peer *Hello) (decision, Wait) {
	id := m.state.Identity
	switch {
	case m.roster.Revised || len(id.Forks) > 0 || m.set.Size != id.Size || peer.Used && !id.Legacy:
		return ignore, Wait{WaitUpgrade, fmt.Sprintf("%s runs an older release, which cannot join this volume as it is now", peer.Name),
			"upgrade that node"}
	case !id.Legacy:
		return inherit, Wait{}
	}
	return accept, Wait{}
}

func (m *Member) admit(n Name, ok bool) {
	if ok != slices.Contains(m.up, n) {
		m.emit(Admit{n, ok})
		m.reach(n, ok)
	}
}

func (m *Member) refusalOf(n Name) Wait {
	if c := m.contact(n); c != nil {
		return c.refusal
	}
	return Wait{}
}
