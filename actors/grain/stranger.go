package grain

import (
	"fmt"
	"hash/crc32"
	"strings"
	"sync"

	"go.uber.org/zap"

	"railyard/internal/base/escape"
)

// This file keeps a member of another cluster, which has got a crashed member's address, from starting this cluster's grains.

// otherCluster is part of a stranger's refusal, by which its caller recognizes that.
const otherCluster = " belongs to another cluster, "

// maxWarned bounds the remembered strangers.
const maxWarned = 256

// nameplate stands for a cluster's name in each ActivationRequest. It is safe for concurrent use.
type nameplate struct {
	name string
	// stamp travels in TopologyHash. It is never 0, which stands for an unknown cluster.
	stamp uint64

	mu     sync.Mutex
	warned map[string]bool // the strangers that have been logged
}

func (n *nameplate) set(name string) {
	n.name = name
	n.stamp = 1<<32 | uint64(crc32.ChecksumIEEE([]byte(name)))
}

// check returns an error if a request to the member at self is from another cluster.
func (n *nameplate) check(self string, from caller) error {
	mark, stamp := from.GetRequestId(), from.GetTopologyHash()
	if stamp == 0 || stamp == n.stamp || mark != direct && mark != relayed {
		return nil
	}
	return fmt.Errorf("%s%s%.100q", self, otherCluster, n.name)
}

// isNew records a stranger, and reports whether it was unknown.
func (n *nameplate) isNew(stranger string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.warned[stranger] {
		return false
	}
	if n.warned == nil || len(n.warned) == maxWarned {
		n.warned = make(map[string]bool)
	}
	n.warned[stranger] = true
	return true
}

// warnOfStranger logs the first refusal by a stranger. Package membership learns of one from its pings, and logs that itself.
func (l *lookup) warnOfStranger(member string, err error) {
	if err == nil || !strings.Contains(err.Error(), member+otherCluster) || l.hooks.Status().Quorum > 0 {
		return
	}
	if l.nameplate.isNew(member) {
		l.hooks.Log.Warn("a peer has other cluster settings", zap.String("peer", member),
			zap.String("difference", escape.Text(err.Error())))
	}
}
