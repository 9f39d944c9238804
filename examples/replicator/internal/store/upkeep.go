package store

import (
	"cmp"
	"errors"
	"time"

	"go.uber.org/zap"
)

// Zeroing stale blocks is optional: they read as zero anyway. So its failure holds up no write, and a stop gives it limited time.
const (
	// zeroPause follows a failure, such as that of a copy-on-write file system without room.
	zeroPause = time.Minute
	// stopZeroing is how long Close goes on zeroing. It leaves most of the 30 s of the systemd unit to the rest of a stop.
	stopZeroing = 10 * time.Second
)

var errStale = errors.New("store: the image still has the old data of trimmed blocks; nothing is lost, but do not copy the image " +
	"until the node has run again and zeroed them")

// upkeep decides when stale blocks are zeroed. Owner: the applier.
type upkeep struct {
	retry     <-chan time.Time // set during the pause after a failure
	stopsAt   time.Time        // zero until Close
	postponed bool             // by a failure or a restart, so the operator may be waiting for the end
}

// beginStop allows one more attempt, even during a pause.
func (u *upkeep) beginStop() {
	if u.stopsAt.IsZero() {
		u.stopsAt = time.Now().Add(stopZeroing)
		u.retry = nil
	}
}

func (s *Store) zeroingDue() bool {
	u := &s.upkeep
	return !s.image.backlog.empty() && u.retry == nil && (u.stopsAt.IsZero() || time.Now().Before(u.stopsAt))
}

// zeroNext makes one attempt at the next run of stale blocks.
func (s *Store) zeroNext() {
	op := s.cfg.Watch.Begin()
	err := s.image.zeroStale(s.touch)
	s.cfg.Watch.End(op)
	switch u := &s.upkeep; {
	case err != nil:
		u.retry = time.After(zeroPause)
		u.postponed = true
		s.logger().Warn("zeroing of trimmed blocks is postponed", zap.Error(err))
	case u.postponed && s.image.backlog.empty():
		u.postponed = false
		s.logger().Info("zeroing of trimmed blocks is complete")
	}
}

// Unzeroed returns how many trimmed bytes the image has yet to zero. Until a trim has left the log, it may count more than it will need.
// It never waits for the disk.
func (s *Store) Unzeroed() int64 { return s.image.unzeroed.Load() }

// checkPlain returns an error unless the image alone has the volume's contents. The applier must have ended.
func (s *Store) checkPlain() error {
	if _, found := s.image.firstStale(); found {
		return errStale
	}
	return nil
}

func (s *Store) logger() *zap.Logger { return cmp.Or(s.cfg.Logger, zap.NewNop()) }
