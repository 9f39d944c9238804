package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
)

const (
	addressFile     = "peers.json"
	addressVersion  = 1
	addressInterval = 500 * time.Millisecond
	maxAddresses    = 32 // per peer, as in actors.Config.Peers
)

// addressCache holds the addresses that peers have advertised, so that a node can restart while the network of their names is down.
type addressCache struct {
	Version int
	Peers   map[replica.Name][]string
}

// readAddresses returns the cache, and whether it may be replaced. A garbled one may, because it is learned again. One that cannot be read
// may be sound, so the node runs without it.
func (n *Node) readAddresses() (cache addressCache, replace bool, err error) {
	b, err := os.ReadFile(filepath.Join(n.cfg.Data, addressFile))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return cache, true, nil
	case err != nil:
		n.log.Warn("the peers' other addresses are neither loaded nor saved until the next start", zap.Error(err))
		return cache, false, nil
	}
	err = json.Unmarshal(b, &cache)
	if cache.Version > addressVersion {
		return cache, false, fmt.Errorf("%w: %s has version %d; upgrade this node", store.ErrVersion, addressFile, cache.Version)
	}
	if err != nil {
		n.log.Warn("ignoring damage in "+addressFile, zap.Error(err))
	}
	return cache, true, nil
}

// declarePeers passes the configured and the cached addresses of each peer to the node.
func (n *Node) declarePeers(configured map[replica.Name][]string, cache addressCache) error {
	for _, list := range configured {
		if err := n.node.AddPeer(list...); err != nil {
			return fmt.Errorf("%w: %w", ErrConfig, err)
		}
	}
	for name, cached := range cache.Peers {
		list := []string{string(name)}
		for _, address := range slices.Concat(configured[name], cached) {
			if !slices.Contains(list, address) && configured[replica.Name(address)] == nil && len(list) < maxAddresses {
				list = append(list, address)
			}
		}
		if err := n.node.AddPeer(list...); err != nil {
			n.log.Warn("ignoring damage in "+addressFile, zap.Error(err))
		}
	}
	return nil
}

// saveAddresses keeps the cache current until the node ends.
func (n *Node) saveAddresses(saved addressCache) {
	for failing := false; n.ctx.Err() == nil; {
		select {
		case <-time.After(addressInterval):
		case <-n.ctx.Done():
		}
		next := addressCache{addressVersion, make(map[replica.Name][]string)}
		for _, name := range n.member.Peers() {
			next.Peers[name] = n.node.PeerAddresses(string(name))
			if next.Peers[name] == nil {
				next.Peers[name] = saved.Peers[name]
			}
		}
		if maps.EqualFunc(next.Peers, saved.Peers, slices.Equal) {
			continue
		}
		b, err := json.Marshal(next)
		if err == nil {
			err = replaceFile(filepath.Join(n.cfg.Data, addressFile), b)
		}
		if err == nil {
			saved = next
		} else if !failing {
			n.log.Warn("cannot save the peers' addresses; retrying", zap.Error(err))
		}
		failing = err != nil
	}
}
