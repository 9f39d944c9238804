package main

import (
	"flag"
	"fmt"
	"time"

	"railyard/test/internal/nodeproc"
)

// broadcastCheck is one broadcast. Its fault hits the victim, a host's number, after a share of the time of one get.
type broadcastCheck struct {
	name   string
	floor  float64
	victim int
	after  float64
	fault  func(s *fabric, host int)
}

func slow(s *fabric, host int)       { try(s.Shape(host, nicRate/10, nicRate/10)) }
func slowSender(s *fabric, host int) { try(s.Shape(host, nicRate/10, nicRate)) }
func kill(s *fabric, host int)       { s.nodes[host].Kill() }
func freeze(s *fabric, host int)     { try(s.nodes[host].Pause()) }

var broadcastChecks = []broadcastCheck{
	{"healthy", 1.5, 0, 0, nil},
	{"slow", 1.8, 4, 0, slow},
	{"slow-first", 1.8, 1, 0, slow},
	{"slow-sender", 1.8, 4, 0, slowSender},
	{"killed", 1.8, 4, 0.5, kill},
	{"frozen", 1.8, 4, 0.5, freeze},
}

func broadcastSuite() func(*report) {
	members := flag.Int("members", 8, "the number of members, from 4 to 200")
	size := flag.Int("size", 64<<20, "the bytes to broadcast")
	return func(r *report) {
		requireUsage(*members >= 4 && *members <= 200 && *size >= smallSize, "-members must be from 4 to 200, and -size at least 4096")
		compare := func(name string, floor float64, measure func(*fabric) (took, against time.Duration)) {
			r.run(name, func() {
				s := newFabric(*members)
				defer s.close()
				s.startGroup(*size)
				took, against := measure(s)
				ratio := float64(took) / float64(against)
				r.expect(ratio <= floor, "%.2f times %v (floor %.1f)", ratio, against.Round(time.Microsecond), floor)
			})
		}
		for _, c := range broadcastChecks {
			compare(c.name, c.floor, func(s *fabric) (time.Duration, time.Duration) {
				one := s.oneGet()
				return s.broadcast(c, one), one
			})
		}
		compare("small", 2, func(s *fabric) (time.Duration, time.Duration) {
			m := call(s.nodes[0], smallCommand, 500)
			return m.Broadcast, m.AskAll
		})
	}
}

// oneGet returns the time in which the last member gets all the data from the owner.
func (s *fabric) oneGet() time.Duration {
	return call(s.nodes[len(s.nodes)-1], getCommand, call(s.nodes[0], refCommand, nodeproc.None{}))
}

// broadcast returns the time until all members but the victim have a correct copy.
func (s *fabric) broadcast(c broadcastCheck, one time.Duration) (took time.Duration) {
	if c.fault != nil && c.after == 0 {
		c.fault(s, c.victim)
	}
	began := call(s.nodes[0], broadcastCommand, nodeproc.None{})
	if c.after > 0 {
		time.Sleep(time.Duration(c.after * float64(one)))
		c.fault(s, c.victim)
	}
	for waiting := len(s.nodes) - 1 - min(c.victim, 1); waiting > 0; {
		select {
		case a := <-s.arrivals:
			if !a.Correct {
				try(fmt.Errorf("host %d has a wrong copy", a.Host))
			}
			if a.Host != c.victim {
				took = max(took, a.At.Sub(began))
				waiting--
			}
		case <-time.After(2 * patience):
			try(fmt.Errorf("%d members have not got the broadcast", waiting))
		}
	}
	return took
}
