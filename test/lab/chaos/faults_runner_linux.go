package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// runner starts the nodes, plays the scripts and collects the results.
type runner struct {
	options
	network network
	dir     string // for ledgers
	secret  []byte
	out     io.Writer // for progress messages
	nodes   []*nodeSlot
	pairs   []*pair

	mu      sync.Mutex
	results results // mu guards it against concurrent checks of survivors
}

// nodeSlot is a node across its restarts.
type nodeSlot struct {
	number  int
	name    string
	process *process // nil while it is dead
	strays  uint64   // of the current process that the results include
}

// pair is two nodes that run a workload.
type pair struct {
	nodes  [2]*nodeSlot
	number int // of the workload
	// survivorChecked is set when one of the nodes is killed, and closed when the other has been checked.
	survivorChecked chan struct{}
}

func (p *pair) String() string {
	return fmt.Sprintf("workload %d of %s and %s", p.number, p.nodes[0].name, p.nodes[1].name)
}

const firstPort = 7400

// After every silentRestart-th kill, the restarted node does not contact its peers.
const silentRestart = 4

// settleWait bounds the time that a workload takes to finish once all faults are healed.
const settleWait = patience

func (r *runner) run(ctx context.Context) (err error) {
	if r.network, err = r.newNetwork(); err != nil {
		return err
	}
	defer func() {
		for _, n := range r.nodes {
			if n.process != nil {
				n.process.Kill()
			}
		}
		err = errors.Join(err, r.network.close())
	}()
	r.secret = make([]byte, 32)
	_, _ = rand.Read(r.secret) // it does not fail
	for i := range r.options.nodes {
		n := &nodeSlot{number: i, name: fmt.Sprintf("n%d", i)}
		r.nodes = append(r.nodes, n)
		if err := r.launch(ctx, n); err != nil {
			return err
		}
	}
	for _, p := range pairsOf(r.options.nodes) {
		r.pairs = append(r.pairs, &pair{nodes: [2]*nodeSlot{r.nodes[p[0]], r.nodes[p[1]]}})
	}
	began := time.Now()
	for round := 0; round == 0 || time.Since(began) < r.time; round++ {
		if err := r.round(ctx, round); err != nil {
			return fmt.Errorf("round %d: %w", round, err)
		}
		r.results.Rounds++
	}
	r.results.Time = time.Since(began)
	r.results.checkUnreported()
	for _, n := range r.nodes {
		if err := n.process.stop(ctx); err != nil {
			r.results.fail("%s did not shut down cleanly: %v", n.name, err)
		}
		if err := checkGrowth(r.results.Health[n.name]); err != nil {
			r.results.fail("%s: %v", n.name, err)
		}
	}
	return nil
}

// launch starts a node's process. It retries, because a fault may have removed the NICs' addresses.
func (r *runner) launch(ctx context.Context, n *nodeSlot) error {
	side := lab.Side(n.number % 2)
	config := faultsConfig{Name: n.name, Secret: r.secret, Seed: r.seed*1000 + uint64(n.number),
		Rails: r.network.listen(side, firstPort+n.number), PutRate: r.rate / float64(2*len(pairsOf(r.options.nodes)))}
	for limit := time.Now().Add(patience); ; {
		p, err := spawn(ctx, childConfig{Faults: &config}, r.network.place(side))
		if err == nil {
			n.process, n.strays = p, 0
			r.mu.Lock()
			r.results.Health[n.name] = nil
			r.mu.Unlock()
			return nil
		}
		if ctx.Err() != nil || time.Now().After(limit) {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// round plays one script, and then finishes and checks the workloads.
func (r *runner) round(ctx context.Context, number int) error {
	for _, p := range r.pairs {
		if err := r.startWorkload(ctx, p); err != nil {
			return err
		}
	}
	if err := r.play(ctx, scriptOf(r.seed, number, r.layout(), r.roundTime)); err != nil {
		return err
	}
	for i := range r.rails {
		if err := r.network.heal(i); err != nil {
			return err
		}
	}
	return r.settle(ctx)
}

func (r *runner) play(ctx context.Context, actions []action) (err error) {
	var restarting sync.WaitGroup
	var failed error // of the restart; a script has at most one
	defer func() {
		restarting.Wait()
		err = errors.Join(err, failed)
	}()
	began := time.Now()
	for _, a := range append(actions, action{at: r.roundTime}) {
		if err := sleep(ctx, a.at-time.Since(began)); err != nil {
			return err
		}
		if a.do == 0 {
			return nil
		}
		r.logf("%s", a)
		switch a.do {
		case cutRail:
			r.results.Cuts++
			r.results.ByKind[a.cut.Kind.String()]++
			err = r.network.cut(a.rail, a.cut)
		case healRail:
			err = r.network.heal(a.rail)
		case pauseNode:
			r.results.Stops++
			err = r.nodes[a.node].process.Pause()
		case resumeNode:
			err = r.nodes[a.node].process.Resume()
		case killNode:
			r.results.Kills++
			r.kill(ctx, r.nodes[a.node])
		case restartNode:
			restarting.Go(func() { failed = r.restart(ctx, r.nodes[a.node]) })
		}
		if err != nil {
			return fmt.Errorf("%s: %w", a, err)
		}
	}
	return nil
}

// kill kills a node, and checks its peers in the background.
func (r *runner) kill(ctx context.Context, n *nodeSlot) {
	at := time.Now()
	n.process.Kill()
	n.process = nil
	for _, p := range r.pairs {
		for k, survivor := range p.nodes {
			if p.nodes[1-k] != n {
				continue
			}
			p.survivorChecked = make(chan struct{})
			go func() {
				defer close(p.survivorChecked)
				r.checkSurvivor(ctx, p, survivor, n, at)
			}()
		}
	}
}

// checkSurvivor ends the workload of a killed node's peer, and records its report.
func (r *runner) checkSurvivor(ctx context.Context, p *pair, survivor, dead *nodeSlot, at time.Time) {
	arrived, err := readLedger(r.ledger(dead, survivor, p.number))
	var a report
	if err == nil {
		a, err = call(ctx, survivor.process, peerKilledCommand, request{Peer: dead.name, Arrived: arrived, KilledAt: at})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.results.fail("%s: the survivor %s: %v", p, survivor.name, err)
		return
	}
	r.logf("%s noticed the death of %s %s", survivor.name, dead.name, a.Noticed)
	r.results.addSurvivor(p.String(), namedReport{survivor.name, a})
}

// restart starts a killed node again, and its workloads.
func (r *runner) restart(ctx context.Context, n *nodeSlot) error {
	if err := r.launch(ctx, n); err != nil {
		return err
	}
	for _, p := range r.pairs {
		if p.survivorChecked == nil {
			continue
		}
		// A restarted program usually contacts its peers. If it does not, they may have to wait for OutageLimit.
		if r.results.Kills%silentRestart != 0 {
			if _, err := call(ctx, n.process, connectCommand, p.other(n).process.Address); err != nil {
				return err
			}
		}
		<-p.survivorChecked
		p.survivorChecked = nil
		if err := r.startWorkload(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) ledger(at, from *nodeSlot, workload int) string {
	return filepath.Join(r.dir, fmt.Sprintf("%s-%s-%d", at.name, from.name, workload))
}

// both runs a command about their workload on both nodes of a pair, concurrently.
func (r *runner) both(ctx context.Context, p *pair, c nodeproc.Command[request, report]) (ends [2]namedReport, err error) {
	var calls sync.WaitGroup
	var errs [2]error
	for k, n := range p.nodes {
		calls.Go(func() {
			peer := p.other(n)
			q := request{Peer: peer.name, Address: peer.process.Address, Number: p.number, Ledger: r.ledger(n, peer, p.number)}
			ends[k].who = n.name
			if ends[k].report, errs[k] = call(ctx, n.process, c, q); errs[k] != nil {
				errs[k] = fmt.Errorf("%s, %s: %w", p, n.name, errs[k])
			}
		})
	}
	calls.Wait()
	return ends, errors.Join(errs[:]...)
}

// startWorkload starts a pair's next workload.
func (r *runner) startWorkload(ctx context.Context, p *pair) error {
	p.number++
	_, err := r.both(ctx, p, prepareCommand)
	if err == nil {
		_, err = r.both(ctx, p, beginCommand)
	}
	return err
}

// settle ends all workloads, and measures the idle nodes.
func (r *runner) settle(ctx context.Context) error {
	for _, p := range r.pairs {
		if _, err := r.both(ctx, p, haltCommand); err != nil {
			return err
		}
	}
	for _, p := range r.pairs {
		if err := r.finishWorkload(ctx, p); err != nil {
			return err
		}
	}
	r.results.RailFailures = 0
	for _, n := range r.nodes {
		a, err := call(ctx, n.process, measureCommand, nodeproc.None{})
		if err != nil {
			return err
		}
		r.results.Health[n.name] = append(r.results.Health[n.name], a.Usage)
		r.logf("%s: %d MiB of heap, %d MiB resident, %d descriptors, %d goroutines, %d rail failures", n.name, a.Usage.Heap>>20,
			a.Usage.Resident>>20, a.Usage.Descriptors, a.Usage.Goroutines, a.RailFailures)
		r.results.RailFailures += a.RailFailures
		r.results.Strays += a.Strays - n.strays
		n.strays = a.Strays
		if a.MissedEvents > 0 {
			r.results.fail("%s: its subscription missed %d events", n.name, a.MissedEvents)
		}
	}
	return nil
}

// finishWorkload waits until nothing is in flight between two live nodes, then verifies and closes their workload.
func (r *runner) finishWorkload(ctx context.Context, p *pair) error {
	for limit := time.Now().Add(settleWait); ; {
		ends, err := r.both(ctx, p, reportCommand)
		if err != nil {
			return err
		}
		sum := ends[0].Report.Counters.Add(ends[1].Report.Counters)
		if ends[0].Report.Pending+ends[1].Report.Pending == 0 && sum.Lost() == 0 || time.Now().After(limit) {
			break
		}
		if err := sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	ends, err := r.both(ctx, p, verifyCommand)
	if err != nil {
		return err
	}
	if _, err := r.both(ctx, p, closeCommand); err != nil {
		return err
	}
	for _, n := range p.nodes {
		_ = os.Remove(r.ledger(n, p.other(n), p.number))
	}
	r.results.addFinished(p.String(), ends)
	return nil
}

func (p *pair) other(n *nodeSlot) *nodeSlot {
	if p.nodes[0] == n {
		return p.nodes[1]
	}
	return p.nodes[0]
}

func (r *runner) logf(format string, args ...any) {
	if r.verbose {
		fmt.Fprintf(r.out, format+"\n", args...)
	}
}

func sleep(ctx context.Context, t time.Duration) error {
	timer := time.NewTimer(max(t, 0))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stopped: %w", context.Cause(ctx))
	}
}
