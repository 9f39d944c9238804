package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

// promise is how soon traffic must flow once the oracle connects.
var promise = 3 * time.Second

const (
	nodePort = 7400
	// A network counts as partitioned if the oracle does not connect within noPath.
	noPath = 2 * time.Second
	// patience bounds what has no promised time.
	patience = 20 * time.Second
	events   = 8
)

// run is two nodes on a site.
type run struct {
	site
	random *rand.Rand
	trace  trace
	tally  tally
	nodes  [2]*process
	// names are the nodes' addresses in PIDs. They outlast renumbering.
	names [2]string
}

func newRun(s spec) *run {
	return &run{site: site{spec: s}, random: rand.New(rand.NewPCG(s.seed, 1)), trace: trace{began: time.Now()}}
}

// play builds the site, connects the nodes, and runs a script.
func (r *run) play(script func() error) (err error) {
	defer func() {
		for _, p := range r.nodes {
			if p.kill(); p != nil {
				err = errors.Join(err, p.fault)
			}
		}
		err = errors.Join(err, r.close())
	}()
	if err := r.build(r.random); err != nil {
		return err
	}
	l, err := r.listenForOracle()
	if err != nil {
		return err
	}
	defer l.Close()
	for _, n := range r.all() {
		r.trace.printf("%v is %v in plane %d", n, r.ip(n), n.plane)
		routed := n.plane == 0 // the NIC with the preferred route works under any settings
		if r.layout == oneSubnet {
			routed = n == r.nic[n.host][0]
		}
		if routed || r.separable() && n.plane < min(r.nics[0], r.nics[1]) && r.rules[1] && r.random.IntN(2) == 0 {
			r.names[n.host] = r.at(n)
		}
	}
	// At first each node knows one address of the other, so that it has to learn the rest.
	if err := errors.Join(r.start(1, nil), r.start(0, nil)); err != nil {
		return err
	}
	if _, err := r.nodes[0].ask(statusCommand); err != nil {
		return err
	}
	if err := errors.Join(r.load(0), r.load(1)); err != nil {
		return err
	}
	return script()
}

func (r *run) at(n *nic) string { return netip.AddrPortFrom(r.ip(n), nodePort).String() }

func (r *run) start(h int, known []*nic) error {
	cfg := nodeConfig{Address: r.names[h], Peer: r.names[1-h]}
	for _, n := range known {
		cfg.Others = append(cfg.Others, r.at(n))
	}
	for _, i := range r.random.Perm(r.nics[h]) {
		switch n := r.nic[h][i]; r.naming[h] {
		case byAddress:
			cfg.Rails = append(cfg.Rails, r.at(n))
		case wildcard:
			cfg.Rails = []string{fmt.Sprintf(":%d", nodePort)}
		default:
			cfg.Rails = append(cfg.Rails, fmt.Sprintf("%s:%d", n.link.Attrs().Name, nodePort))
		}
	}
	r.nodes[h] = &process{name: rune('a' + h)}
	return r.nodes[h].start(r.hosts[h], cfg, &r.trace)
}

func (r *run) load(h int) (err error) {
	if r.sends[h] {
		_, err = r.nodes[h].ask(loadCommand)
	}
	return err
}

// restart kills a node and starts it again. It remembers nothing, so it is given the peer's addresses.
func (r *run) restart(h int) error {
	r.trace.printf("restart %c", 'a'+h)
	r.nodes[1-h].expectEnd()
	r.nodes[h].kill()
	if err := r.nodes[h].fault; err != nil {
		return err
	}
	if err := r.start(h, r.nic[1-h]); err != nil {
		return err
	}
	return r.load(h)
}

func (r *run) change(n *nic, to fault) error {
	r.trace.printf("%v: %q -> %q", n, n.fault, to)
	return r.set(n, to)
}

func (r *run) faulty() []*nic {
	return slices.DeleteFunc(r.all(), func(n *nic) bool { return n.fault == healthy })
}

func (r *run) healAll() (err error) {
	for _, n := range r.faulty() {
		err = errors.Join(err, r.change(n, healthy))
	}
	return err
}

// faults is the script of a seed.
func (r *run) faults() error {
	if err := r.checkCounters(); err != nil {
		return err
	}
	// partitioned counts the events since traffic last flowed; untold is set if an address changed in that time.
	partitioned, untold := 0, false
	for i := range events {
		var err error
		n := pick(r.random, r.all()...)
		switch dice := r.random.IntN(10); {
		case partitioned >= 4 || i == events-1:
			err = r.healAll()
		case dice < 2 && !untold: // a node that nobody was told about and that calls nobody cannot be found
			err = r.restart(n.host)
		case dice < 4 && partitioned == 0 && r.naming[n.host] != byAddress && n.fault != disabled:
			err, untold = r.renumber(n), true
			r.trace.printf("%v is now %v", n, r.ip(n))
		case n.fault != healthy || partitioned > 0 && dice < 8 && len(r.faulty()) > 0:
			err = r.change(pick(r.random, r.faulty()...), healthy)
		case r.naming[n.host] == wildcard: // it would not even listen on a disabled NIC
			err = r.change(n, pick(r.random, unplugged, dark, deaf))
		default:
			err = r.change(n, pick(r.random, unplugged, unplugged, dark, deaf, disabled))
		}
		if err != nil {
			return err
		}
		r.tally.events++
		flows, err := r.watch(time.Duration(400+r.random.IntN(900)) * time.Millisecond)
		if err == nil && flows && (i == events/2 || i == events-1) {
			err = r.checkCounters()
		}
		if err != nil {
			return err
		}
		if flows {
			partitioned, untold = 0, false
		} else {
			partitioned++
			r.tally.partitions++
		}
	}
	return nil
}

// watch checks the promise for at least the given time. It reports whether traffic flows; if not, there is no path.
func (r *run) watch(hold time.Duration) (bool, error) {
	for end := time.Now().Add(hold); ; {
		if flows, err := r.awaitTraffic(); !flows || time.Now().After(end) {
			return flows, err
		}
	}
}

// awaitTraffic waits until each load has verified a new round. It consults the oracle while they stall.
func (r *run) awaitTraffic() (bool, error) {
	began := time.Now()
	var since time.Time // since when there is a path
	var pairs [][2]*nic
	for asked := began; ; {
		flows := true
		for h, p := range r.nodes {
			verified, _ := p.state()
			flows = flows && (!r.sends[h] || verified.After(began))
		}
		switch {
		case !since.IsZero() && time.Since(since) > promise:
			now, err := r.oracle()
			return false, errors.Join(err, fmt.Errorf("no traffic %v after plain TCP connected %v (now: %v)", promise, pairs, now))
		case flows:
			if !since.IsZero() {
				r.tally.worst = max(r.tally.worst, time.Since(since))
			}
			return true, nil
		case !since.IsZero() || time.Since(began) < 250*time.Millisecond:
			time.Sleep(25 * time.Millisecond)
		case time.Since(began) > noPath:
			r.trace.printf("no path")
			return false, nil
		default:
			var err error
			if pairs, err = r.oracle(); err != nil {
				return false, err
			}
			if len(pairs) > 0 {
				since = asked
				r.trace.printf("plain TCP connects %v", pairs)
			}
			asked = time.Now()
		}
	}
}
