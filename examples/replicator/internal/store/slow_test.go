package store

import (
	"sync/atomic"
	"time"
)

// slow is a disk whose syncs end when somebody lets them, so that much is written and not synced when its power fails.
type slow struct {
	*testDisk
	ready atomic.Bool   // until then it is not slow
	gate  chan struct{} // lets one sync go on
	off   chan struct{} // closed: all go on
}

func (s *slow) Open(name string, size int64) (File, bool, error) {
	f, made, err := s.testDisk.Open(name, size)
	if err != nil {
		return nil, false, err
	}
	return gatedFile{f.(*testFile), s}, made, nil
}

type gatedFile struct {
	*testFile
	slow *slow
}

func (f gatedFile) Sync() error {
	if f.slow.ready.Load() {
		select {
		case <-f.slow.gate:
		case <-f.slow.off:
		}
	}
	return f.testFile.Sync()
}

// let lets one sync go on, if one waits.
func (s *slow) let() {
	select {
	case s.gate <- struct{}{}:
	default:
	}
}

// until does something, and lets syncs go on while it lasts longer than patience.
func (s *slow) until(patience time.Duration, do func() error) error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	soon := time.NewTimer(patience)
	defer soon.Stop()
	select {
	case err := <-done:
		return err
	case <-soon.C:
	}
	for {
		select {
		case err := <-done:
			return err
		case s.gate <- struct{}{}:
		}
	}
}
