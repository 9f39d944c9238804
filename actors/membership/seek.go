package membership

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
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
	ctx       context.Context
	listening []string // this node's addresses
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
		for _, address := range s.roster.lost(time.Now()) {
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
	result := seedResult{began: time.Now()}
	e, err := s.node.Connect(ctx, addresses)
	if err == nil { // a session outlasts its peer's process
		result.address = e.Address()
		err = endpoint.PeerOf(e).Reach(ctx)
	}
	switch {
	case errors.Is(err, endpoint.ErrOwnAddress):
		result.address = s.roster.address
	case errors.Is(err, syscall.ECONNREFUSED):
		result.err = err
		s.roster.noteExit(cmp.Or(result.address, addresses))
	case err != nil:
		result.err, result.silent = err, sharesFamily(s.listening, addresses)
	case !s.roster.knows(result.address):
		s.transport.send(result.address, s.roster.greeting(time.Now(), result.address)) // the answer names its cluster
		result.err = s.join(result.address)
	}
	if s.report.calledSeed(time.Now(), addresses, result) {
		s.roster.wake()
	}
}

// sharesFamily reports whether a node with these addresses could dial a seed. Dual-stack DNS also lists the other IP family's, whose
// silence means nothing.
func sharesFamily(own []string, seed string) bool {
	for address := range strings.SplitSeq(seed, ",") {
		to, err := netip.ParseAddrPort(address)
		if err != nil || slices.ContainsFunc(own, func(address string) bool {
			from, err := netip.ParseAddrPort(address)
			return err != nil || from.Addr().Unmap().Is4() == to.Addr().Unmap().Is4()
		}) {
			return true
		}
	}
	return len(own) == 0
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
