package membership

import (
	"context"
	"errors"
	"strings"
	"sync"
	"syscall"
	"time"

	"railyard/actors"
	"railyard/endpoint"
)

// seeker keeps calling the seeds and the lost members, because memberlist does not mend a partition by itself.
type seeker struct {
	*provider
	ctx context.Context
	// calling and exchanging have the addresses for which call and exchange are running.
	calling, exchanging sync.Map
}

func (s *seeker) run() {
	for pause := s.cfg.tick(); ; pause = min(2*pause, s.cfg.seekEvery()) { // members that start together miss each other at first
		ctx, cancel := context.WithTimeout(s.ctx, s.cfg.Timeout)
		seeds, err := s.cfg.Seeds.Find(ctx)
		cancel()
		if s.ctx.Err() != nil {
			return
		}
		s.report.foundSeeds(seeds, err)
		for _, seed := range seeds {
			go s.call(seed)
		}
		for _, address := range s.roster.lost() {
			go s.call(address)
		}
		select {
		case <-time.After(pause):
		case <-s.ctx.Done():
			return
		}
	}
}

// call joins the node with these addresses, unless it is a known member.
func (s *seeker) call(addresses string) {
	if _, busy := s.calling.LoadOrStore(addresses, true); busy {
		return
	}
	defer s.calling.Delete(addresses)
	ctx, cancel := context.WithTimeout(actors.FailFast(s.ctx), s.cfg.seekEvery()-s.cfg.tick()) // it ends before the next round
	defer cancel()
	e, err := s.node.Connect(ctx, addresses)
	switch {
	case errors.Is(err, endpoint.ErrOwnAddress):
		s.report.calledSeed(addresses, seedResult{})
	case err != nil:
		if errors.Is(err, syscall.ECONNREFUSED) {
			s.roster.noteExit(addresses)
		}
		s.report.calledSeed(addresses, seedResult{err: err})
	case s.roster.knows(e.Address()):
		s.report.calledSeed(addresses, seedResult{address: e.Address()})
	default:
		s.transport.send(e.Address(), s.roster.greeting(time.Now(), e.Address())) // the answer names its cluster
		s.report.calledSeed(addresses, seedResult{address: e.Address(), err: s.join(e.Address())})
	}
}

// exchange merges this node's list with that of a member. If that fails, the member's next signal causes another attempt.
func (s *seeker) exchange(address string) {
	if _, busy := s.exchanging.LoadOrStore(address, true); !busy {
		defer s.exchanging.Delete(address)
		_ = s.join(address)
	}
}

// join exchanges lists with a node. Its error leaves out the placeholder, which would mean nothing to an operator.
func (s *seeker) join(address string) error {
	_, err := s.list.Join([]string{address + "/" + placeholder})
	if err == nil {
		return nil
	}
	if _, reason, found := strings.Cut(err.Error(), placeholder+": "); found { // memberlist keeps only the text of the cause
		return errors.New(reason)
	}
	return err
}
