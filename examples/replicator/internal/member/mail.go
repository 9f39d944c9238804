package member

import (
	"encoding/json"

	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/examples/replicator/internal/replica"
)

// Mailbox is the name of each member's actor, the only one that peers have to reach.
const Mailbox = "replica"

// What a letter is. Bytes: kind, length of the sender's name, the name, the content.
const (
	kindMessage byte = iota + 1 // a replica.Message
	kindCommand                 // a replica.Command for the one that leads the council
	kindAsk                     // are you well?
	kindWell                    // yes
	kindRequest                 // of an administrative command
	kindReport                  // answers it
	kindClients                 // the sender's NBD connections
)

// letter is what a member's shell says to another.
type letter struct {
	from    replica.Name
	kind    byte
	content []byte
}

// open reads a letter of another member, or the notification of a put of theirs. How many wait in the mailbox is bounded by the windows of
// those who send: room comes back when one has been taken.
func (m *Member) open(b []byte) {
	l, ok := unseal(b)
	link := m.links()[l.from]
	var err error
	switch {
	case !ok:
		err = replica.ErrCodec
	case link == nil: // a node that wants to join, or a member that was added while this one was away; it will ask again
		if err = checkAddress(l.from); err == nil && len(m.links()) < maxLinks {
			m.want(l.from)
		}
	case l.kind == kindMessage:
		m.look(link)
		err = m.deliver(l)
	case m.formatOf(l.from) > 0:
		err = m.openControl(l)
	}
	if err != nil {
		m.cfg.Log.Warn("cannot decode a message", zap.String("from", string(l.from)), zap.Error(err))
	}
}

// deliver passes a message to the protocol.
func (m *Member) deliver(l letter) error {
	message, err := replica.Decode(l.content)
	if err != nil || m.scout && !introduces(message) {
		return err
	}
	m.step(replica.Delivered{From: l.from, Message: message})
	switch message.(type) {
	case replica.Ask, replica.Refused, replica.Release: // these can change who leads
		m.publish()
	}
	return nil
}

// openControl handles an admitted peer's letter that is not part of the protocol.
func (m *Member) openControl(l letter) (err error) {
	switch l.kind {
	case kindCommand:
		var c replica.Command
		if err = json.Unmarshal(l.content, &c); err == nil && m.cfg.Council.Leads() { // otherwise its sender tries the next leader
			m.proposals.add(proposal{l.from, c})
		}
	case kindAsk:
		if !m.scout && !m.health.aside {
			m.post(l.from, kindWell, nil)
		}
	case kindWell:
		m.monitor.heard[l.from] = m.now()
	case kindClients:
		if m.cfg.Clients != nil {
			err = m.cfg.Clients.Heard(string(l.from), l.content)
			m.followHolder()
		}
	case kindRequest:
		var q request
		if err = json.Unmarshal(l.content, &q); err == nil {
			m.requested(l.from, q)
		}
	case kindReport:
		var r report
		if err = json.Unmarshal(l.content, &r); err == nil {
			m.reported(r)
		}
	}
	return err
}

// announceClients bars this node's revoked connections, and sends the list of all to the others if that is due.
func (m *Member) announceClients(revoked []uint64) {
	if m.cfg.Clients == nil {
		return
	}
	m.cfg.Clients.Bar(revoked)
	m.followHolder()
	list, err := m.cfg.Clients.Outgoing()
	if err != nil {
		m.cfg.Log.Error("cannot encode the list of clients", zap.Error(err))
	}
	if list == nil {
		return
	}
	for _, h := range m.core.Admitted() {
		m.post(h.Name, kindClients, list)
	}
}

// followHolder notifies the protocol if the client that wrote last has closed its connection.
func (m *Member) followHolder() {
	if holder := m.core.Holder(); holder != 0 && m.cfg.Clients.HasQuit(holder) {
		m.step(replica.Quit{Token: holder})
	}
}

func unseal(b []byte) (letter, bool) {
	if len(b) < 2 || len(b) < 2+int(b[1]) {
		return letter{}, false
	}
	n := 2 + int(b[1])
	return letter{replica.Name(b[2:n]), b[0], b[n:]}, true
}

func (m *Member) sealed(kind byte, content []byte) *wrapperspb.BytesValue {
	self := m.cfg.Settings.Self
	b := make([]byte, 0, 2+len(self)+len(content))
	b = append(append(b, kind, byte(len(self))), self...)
	return wrapperspb.Bytes(append(b, content...))
}

// post sends a letter to a member that can be reached. To others it is lost, as one that was in flight would be.
func (m *Member) post(to replica.Name, kind byte, content []byte) {
	l := m.links()[to]
	if l == nil || l.endpoint == nil || l.endpoint.Err() != nil {
		return
	}
	if err := l.out.post(m.sealed(kind, content)); err != nil {
		m.breakOff(l, err)
	}
}

// flush tries letters again that have found no room.
func (m *Member) flush(l *link) {
	if err := l.out.flush(); err != nil {
		m.breakOff(l, err)
	}
}

// breakOff gives up what waits for a member, and says so: from a Down on nobody counts on what was said before.
func (m *Member) breakOff(l *link, err error) {
	m.cfg.Log.Warn("dropped messages to a member", zap.String("member", string(l.name)), zap.Int("letters", len(l.out.waiting)),
		zap.Error(err))
	l.out.waiting = nil
	m.own = append(m.own, replica.Down{Peer: l.name}, replica.Up{Peer: l.name})
}
