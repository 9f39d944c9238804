package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/member"
	"railyard/examples/replicator/internal/replica"
)

// Client is an NBD connection to any node of the volume.
type Client struct {
	ID      string // for `replicator evict`
	Node    string
	Address string
	Since   time.Time
	Wrote   bool
	Barred  bool // its writes fail, because it was evicted or another client was writing
}

func (n *Node) listClients(revoked []uint64) (list []Client) {
	for _, c := range n.clients.List() {
		barred := c.Barred && !c.Silent || slices.Contains(revoked, c.Token)
		list = append(list, Client{clients.ID(c.Token), c.Node, c.Address, c.Since, c.Wrote, barred})
	}
	return list
}

// newcomers returns a wait for each client whose first write is held up by the exclusive writer.
func (n *Node) newcomers(s *Status) (waits []replica.Wait) {
	list, holder := n.clients.List(), clients.ID(s.Writer)
	if !s.Exclusive || !slices.ContainsFunc(list, func(c clients.Client) bool { return c.Token == s.Writer }) {
		return nil
	}
	for _, c := range list {
		if c.Waited > 0 && !c.Barred && c.Token != s.Writer && !slices.Contains(s.Revoked, c.Token) {
			waits = append(waits, replica.Wait{Code: "writer",
				Reason: fmt.Sprintf("client %s cannot write while client %s is connected", clients.ID(c.Token), holder),
				Remedy: fmt.Sprintf("disconnect client %s or evict it; otherwise the newcomer is refused after %v",
					holder, clients.Patience)})
		}
	}
	return waits
}

func (n *Node) evict(ctx context.Context, id string) error {
	s := n.member.Status()
	token, err := n.clients.Find(id, slices.Concat(s.Revoked, []uint64{s.Writer})...)
	if err != nil {
		return fmt.Errorf("%w: %w", member.ErrRefused, err)
	}
	return n.member.Evict(ctx, n.clients.Eviction(token))
}
