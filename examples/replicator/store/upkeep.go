package store

import (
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

var errStale = errors.New("store: the image still has the old data of trimmed blocks; run the node again before you copy the image, " +
	"or downgrade to v0.7.0 or earlier")

// upkeep decides when stale blocks are zeroed. Owner: the applier.
type upkeep struct {
	retry   <-chan time.Time // set during the pause after a failure
	stopsAt time.Time        // zero until Close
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
	if err != nil {
		s.upkeep.retry = time.After(zeroPause)
		s.warn(err)
	}
}

func (s *Store) warnOfStale() {
	if _, found := s.image.firstStale(); found {
		s.warn(errStale)
	}
}

func (s *Store) warn(err error) {
	if s.cfg.Logger != nil {
		s.cfg.Logger.Warn("zeroing of trimmed blocks is postponed", zap.Error(err))
	}
}
