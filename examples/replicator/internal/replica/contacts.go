package replica

import (
	"slices"
	"time"
)

// contact is a peer with a connection. It is polled with an Ask for epoch 0, and replies with a Hello.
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
		Revision: guestsRevision, DiskFault: m.disk.fault, DiskDelayed: m.disk.delayed}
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

// knows reports whether n has a connection, and has sent a Hello on it.
func (m *Member) knows(n Name) bool {
	c := m.contact(n)
	return c != nil && c.hello != nil
}

// connected notes that the connection to n has begun or ended.
func (m *Member) connected(n Name, up bool) {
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
		return false
	}
	switch msg := message.(type) {
	case Hello:
		m.greeted(c, msg)
	case Ask:
		if msg.Epoch == 0 {
			m.send(from, m.hello())
			return false
		}
	}
	return slices.Contains(m.up, from)
}

func (m *Member) greeted(c *contact, h Hello) {
	h.Name = c.name
	if c.hello == nil || c.hello.Seed != h.Seed {
		m.admit(c.name, false) // it has restarted: what it promised or held may be gone
		m.send(c.name, m.hello())
	}
	c.hello = &h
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
		d, c.refusal = decide(&me, c.hello)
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
