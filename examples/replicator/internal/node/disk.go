package node

import (
	"errors"
	"syscall"
	"time"
)

const (
	// DefaultDiskTimeout is the default of Config.DiskTimeout. It leaves time for a failover within the 30 s that guests allow a request.
	DefaultDiskTimeout = 5 * time.Second
	minDiskTimeout     = time.Second
)

// probeDisk writes to the lock file four times per deadline. An idle node thus finds out that its disk has failed, and a node whose disk
// hangs can tell whether the others' do too.
func (n *Node) probeDisk() {
	for {
		select {
		case <-time.After(n.cfg.DiskTimeout / 4):
		case <-n.ctx.Done():
			return
		}
		op := n.watch.Begin()
		_, err := n.lock.WriteAt([]byte{'\n'}, 0)
		if err == nil {
			err = n.lock.Sync()
		}
		n.watch.End(op)
		if err != nil && !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) { // the store has its space already
			n.watch.Failed(err)
		}
	}
}
