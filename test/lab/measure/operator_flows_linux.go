package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"railyard/test/lab"
)

// The dialer's ports. Each has an HTB class of its own, which caps one flow.
const (
	firstPort, lastPort = 9000, 9499
	flowCap             = 50 // Mbit/s
)

func flowClass(port string, megabits int) string {
	return fmt.Sprintf("class replace dev rail0 parent 1: classid 1:%s htb rate %dmbit burst 128k cburst 128k quantum 1514\n",
		port, megabits)
}

// startCapped starts a load from the sender over so many connections.
func (s *pair) startCapped(sender lab.Side, connections int) {
	try(s.Do(lab.A, func() error {
		return os.WriteFile("/proc/sys/net/ipv4/ip_local_port_range", fmt.Appendln(nil, firstPort, lastPort), 0)
	}))
	var batch strings.Builder
	batch.WriteString("qdisc add dev rail0 root handle 1: htb\n")
	field := [2]string{lab.A: "sport", lab.B: "dport"}[sender]
	for port := firstPort; port <= lastPort; port++ {
		batch.WriteString(flowClass(fmt.Sprint(port), flowCap))
		fmt.Fprintf(&batch, "filter add dev rail0 parent 1: protocol ip prio 1 u32 match ip %s %d 0xffff flowid 1:%[2]d\n", field, port)
	}
	s.run(sender, batch.String(), "tc", "-batch", "-")
	s.start(sender, fmt.Sprint("rail0:7400,connections=", connections))
	s.start(sender.Other(), "rail0:7400")
	s.connect(0, connections)
	s.startLoad(sender)
}

func (s *pair) goodput() float64 {
	time.Sleep(time.Second)
	return megabits(3*time.Second, func() int { return s.state().Bytes })
}

func oneFlow(sender lab.Side) float64 {
	s := newPair(1)
	defer s.close()
	s.startCapped(sender, 1)
	return s.goodput()
}

// flows compares four connections with one under a per-flow cap, and then slows one of the four, as a congested ECMP route would.
func flows(r *report, sender lab.Side) {
	r.note("host %s sends under a cap of %d Mbit/s per flow", sender, flowCap)
	one := oneFlow(sender)
	s := newPair(1)
	defer s.close()
	s.startCapped(sender, 4)
	four := s.goodput()
	r.timed(four >= 3.5*one, "one connection %.1f Mbit/s, four %.1f: %.2f× (floor: 3.5)", one, four, four/one)
	ports := func() string { return s.run(lab.A, "", "ss", "-Htn", "state", "established") }
	slow := regexp.MustCompile(`:(9\d\d\d)`).FindStringSubmatch(ports())
	s.run(sender, flowClass(slow[1], flowCap/5), "tc", "-batch", "-")
	took := s.await("the redial", func() bool { return !strings.Contains(ports(), slow[0]) })
	s.awaitRails(4)
	after, end := s.goodput(), s.state()
	r.timed(after >= 3.5*one, "a flow that is slowed to a fifth is replaced after %s; then %.2f×", took, after/one)
	r.timed(end.Events["RailRedialed"] == 1 && end.failovers() == 0, "%d redials, %d failover events",
		end.Events["RailRedialed"], end.failovers())
}
