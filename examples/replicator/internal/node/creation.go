package node

import (
	"encoding/json"
	"fmt"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/peercheck"
	"railyard/examples/replicator/internal/replica"
)

// creating reports whether this start is to create a volume, or goes on waiting to.
func (n *Node) creating() bool {
	var s replica.State
	if stored := n.store.State(); len(stored) > 0 && json.Unmarshal(stored, &s) != nil {
		return false // member.Start says what is wrong
	}
	start := replica.Startup{Seed: 1, Last: replica.Position(n.store.Last()), New: n.cfg.New, Lost: n.store.Lost()}
	return s.Start(start).Founding()
}

// meetPeers declares the peers' addresses. While the volume is being created, those of a peer that has several are verified first.
func (n *Node) meetPeers(configured map[replica.Name][]string, cache addressCache) (*peercheck.Check, error) {
	var doubtful [][]string
	certain := make(map[replica.Name][]string)
	for name, list := range configured {
		if len(list) > 1 && n.creating() {
			doubtful = append(doubtful, list)
		} else {
			certain[name] = list
		}
	}
	check := peercheck.Start(n.ctx, &n.work, n.node, doubtful, n.judgePeer)
	if err := n.declarePeers(certain, cache); err != nil {
		return nil, err
	}
	return check, check.Running()
}

// judgePeer stops the node if a peer's addresses are not those of one node, unless other members have created the volume by now.
func (n *Node) judgePeer(addresses []string, finding error) error {
	if finding == nil {
		finding = n.node.AddPeer(addresses...)
	}
	switch {
	case finding == nil:
		return nil
	case n.created.Load():
		n.log.Warn("the volume may have fewer members than intended; see `replicator member add`", zap.Error(finding))
		return nil
	}
	err := fmt.Errorf("%w: not creating the volume: %w", ErrConfig, finding)
	n.fail(err)
	return err
}
