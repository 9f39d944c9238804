package presence

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"railyard/endpoint/flow/presence"
)

// book is a node for which messages wait at the address "wanted", and whose peer "node" has advertised "second".
type book struct{}

func (book) NodeAt(address string) string  { return map[string]string{"second": "node"}[address] }
func (book) Searching(address string) bool { return address == "wanted" }
func (book) Searches() int                 { return 1 }

// checkAddresses checks that all addresses of a node share its goodbye and its return.
func checkAddresses() error {
	const now = time.Minute
	t := presence.NewTable(limits, book{})
	t.Attempted(now, "healthy", presence.Attempt{SearchAt: now, BeganAt: now, Outcome: presence.Answered})
	if t.Len() != 0 {
		return errors.New("a peer that answers at once leaves a record")
	}
	var s presence.Session
	s.Note(presence.Goodbye)
	t.Ended(now, "node", []string{"alias"}, presence.Ending{Last: s.Peer(presence.Rails{}), Process: oldProcess})
	refused := presence.Attempt{SearchAt: now, BeganAt: now, Outcome: presence.Refused}
	t.Attempted(now, "second", refused)
	t.Attempted(now, "new", refused)
	t.Attempted(now, "other", refused)
	for _, address := range []string{"node", "alias", "second"} {
		if !t.Peer(address).SaidGoodbye(oldProcess) {
			return fmt.Errorf("the goodbye is not known at the address %q", address)
		}
	}
	t.Connected(now, "node", "new")
	for _, address := range []string{"node", "alias", "second", "new"} {
		if t.Peer(address).State != presence.Unknown {
			return fmt.Errorf("the node has connected, and is still absent at the address %q", address)
		}
	}
	if t.Peer("other").State != presence.Refusing {
		return errors.New("one node's return ends the absence of another")
	}
	t.Attempted(now, "other", presence.Attempt{SearchAt: now, BeganAt: now, Outcome: presence.Answered})
	if t.Peer("other").State != presence.Up {
		return errors.New("the answer of an absent peer is not recorded")
	}
	t.Attempted(now, "other", refused)
	t.Connected(now, "other", "elsewhere")
	if t.Peer("other").State != presence.Unknown {
		return errors.New("a node has connected at another address, and is still absent at its own")
	}
	return checkRemovedMember(t, now)
}

// checkRemovedMember checks that a removal outlasts the session that it ends, and that a slow attempt does not outdate a later one.
func checkRemovedMember(t *presence.Table, now time.Duration) error {
	t.Removed(now, "member")
	t.Ended(now, "member", nil, presence.Ending{})
	for _, began := range []time.Duration{now + time.Second, now} {
		t.Attempted(now+2*time.Second, "member", presence.Attempt{SearchAt: now, BeganAt: began})
	}
	if limits.Deadline(t.Peer("member"), presence.Wait{Kind: presence.Shutdown, SearchAt: now, Since: now + time.Second}) != atOnce {
		return errors.New("a removed member gets more than one attempt from Shutdown")
	}
	return nil
}

// checkEviction checks that the records are bounded, and that those stay for which messages wait.
func checkEviction() error {
	const now = time.Minute
	t := presence.NewTable(limits, book{})
	refused := presence.Attempt{SearchAt: now, BeganAt: now, Outcome: presence.Refused}
	t.Attempted(now, "wanted", refused)
	for i := range 3 * presence.MaxRecords {
		t.Attempted(now, strconv.Itoa(i), refused)
	}
	switch {
	case t.Len() != presence.MaxRecords+1:
		return fmt.Errorf("the table has %d records", t.Len())
	case t.Peer("wanted").State != presence.Refusing:
		return errors.New("the record of an address for which messages wait was dropped")
	case t.Peer("0").State != presence.Unknown:
		return errors.New("the oldest record was kept")
	}
	return nil
}
