package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"railyard/test/internal/nodeproc"
)

// patience bounds what has no promised time.
const patience = 20 * time.Second

// run is the nodes on a site.
type run struct {
	site
	random *rand.Rand
	trace  trace
	tally  tally
	nodes  []*process
	// names are the nodes' addresses in PIDs. They outlast renumbering.
	names []string
	pairs []*pair
}

// pair is two hosts that have a session. The first has opened it, unless one of them has been restarted.
type pair struct {
	sessionSpec
	ends  [2]*host
	loads [2]load
}

func (p *pair) String() string { return fmt.Sprint(p.ends[0], "-", p.ends[1]) }

func newRun(s spec) *run {
	return &run{spec: s, random: rand.New(rand.NewPCG(s.seed, 1)), trace: trace{began: time.Now()},
		nodes: make([]*process, len(s.hosts)), names: make([]string, len(s.hosts))}
}

// script is what a seed does.
func (r *run) script() error {
	for _, step := range []func() error{r.checkListeners, r.checkHealthy, r.unplugEach, r.faults, r.checkService, r.moveAddress} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// play builds the site, connects the nodes, and runs a script.
func (r *run) play(script func() error) (err error) {
	defer func() {
		r.trace.printf("end")
		for _, p := range r.nodes {
			for _, name := range r.names {
				if p != nil {
					p.expectEnd(name)
				}
			}
		}
		for _, p := range r.nodes {
			err = errors.Join(err, p.kill())
		}
		err = errors.Join(err, r.close())
	}()
	if err := r.build(r.random); err != nil {
		return err
	}
	for _, h := range r.host {
		l, err := listenForOracle(h)
		if err != nil {
			return err
		}
		defer l.Close()
		for _, n := range h.nic {
			r.trace.printf("%v is %v in plane %d", n, r.ip(n), n.plane)
		}
		if h.naming != unnamed {
			r.names[h.index] = r.public(h, r.nameOf(r.random, h), nodePort).String()
		}
		if err := r.start(h); err != nil {
			return err
		}
	}
	for _, s := range r.sessions {
		p := &pair{sessionSpec: s, ends: [2]*host{r.host[s.hosts[0]], r.host[s.hosts[1]]}}
		r.pairs = append(r.pairs, p)
		if err := r.open(p); err != nil {
			return err
		}
	}
	return script()
}

func (r *run) start(h *host) (err error) {
	cfg := nodeConfig{Address: r.names[h.index], Rails: r.rails(r.random, h)}
	r.trace.printf("%v starts as %q with %v", h, cfg.Address, cfg.Rails)
	if r.nodes[h.index], err = startProcess(h, cfg, &r.trace); err != nil {
		return fmt.Errorf("starting node %v: %w", h, err)
	}
	r.names[h.index] = r.nodes[h.index].Address
	return nil
}

// open connects a pair. Where that is enough, the opener knows only the peer's name, so that it has to learn the other addresses.
func (r *run) open(p *pair) error {
	from, to := p.ends[0], p.ends[1]
	if to.naming == unnamed || r.layout == ring || r.private(to.index) {
		if err := r.introduce(from, to); err != nil {
			return err
		}
	}
	_, err := r.status(p, 0)
	return err
}

// introduce gives a node the present addresses of a peer.
func (r *run) introduce(h, peer *host) (err error) {
	var addresses []string
	for _, ip := range r.dataIPs(peer) {
		addresses = append(addresses, r.public(peer, ip, nodePort).String())
	}
	if peer.naming == unnamed {
		addresses, err = ask(r.nodes[peer.index], listeningCommand, nodeproc.None{})
	}
	return errors.Join(err, tell(r.nodes[h.index], meetCommand, append([]string{r.names[peer.index]}, addresses...)))
}

// node returns the process at one end of a pair, and the name of its peer.
func (r *run) node(p *pair, end int) (*process, string) {
	return r.nodes[p.hosts[end]], r.names[p.hosts[1-end]]
}

func (r *run) status(p *pair, end int) (status, error) {
	node, peer := r.node(p, end)
	return ask(node, statusCommand, peer)
}

func (r *run) pairsOf(h *host) []*pair {
	return slices.DeleteFunc(slices.Clone(r.pairs), func(p *pair) bool { return !slices.Contains(p.ends[:], h) })
}

// restart kills a node and starts it again. It remembers nothing, so it is given its peers' addresses.
func (r *run) restart(h *host) error {
	r.trace.printf("restart %v", h)
	for _, p := range r.nodes {
		p.expectEnd(r.names[h.index])
	}
	if err := errors.Join(r.nodes[h.index].kill(), r.start(h)); err != nil {
		return err
	}
	for _, p := range r.pairsOf(h) {
		if err := r.introduce(h, p.ends[1-slices.Index(p.ends[:], h)]); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) change(n *nic, to fault) error {
	r.trace.printf("%v: %q -> %q", n, n.fault, to)
	return r.set(n, to)
}

// eventually repeats a check until it passes, and returns its last error if it does not. The pairs have a load meanwhile.
func (r *run) eventually(pairs []*pair, check func() error) (err error) {
	for end, pause := time.Now().Add(patience), roundGap; ; pause = min(2*pause, time.Second) {
		if err = check(); err == nil || time.Now().After(end) {
			return err
		}
		r.trace.printf("not yet: %v", err)
		time.Sleep(pause)
		if _, err := r.watch(pairs, 0); err != nil {
			return err
		}
	}
}
