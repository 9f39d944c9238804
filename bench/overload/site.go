package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"
	"time"
)

// setting is one combination of the flags.
type setting struct {
	Contender, Load string
	Peers           int
}

func (s setting) String() string {
	return fmt.Sprintf("%s, %s, %d peers", s.Contender, s.Load, s.Peers)
}

// order is a line that the coordinator sends to a process, which answers with its counts.
type order struct {
	// Start, if not nil, has the process start its nodes.
	Start *setting
	Work  time.Duration
	// Targets, if not nil, are the peers to which the center begins to send.
	Targets []string
	// Rate, if not 0, is the new number of operations a second, for each peer.
	Rate float64
}

// counts are the totals of some processes.
type counts struct {
	Answers, Errors, RailsDown, SessionsEnded float64
	Checks, Pings, Recalls                    float64
	CPU                                       float64  // in seconds
	Addresses                                 []string // only after order.Start
}

// plus returns c + factor × other.
func (c counts) plus(factor float64, other counts) counts {
	return counts{
		Answers: c.Answers + factor*other.Answers, Errors: c.Errors + factor*other.Errors,
		RailsDown: c.RailsDown + factor*other.RailsDown, SessionsEnded: c.SessionsEnded + factor*other.SessionsEnded,
		Checks: c.Checks + factor*other.Checks, Pings: c.Pings + factor*other.Pings, Recalls: c.Recalls + factor*other.Recalls,
		CPU: c.CPU + factor*other.CPU,
	}
}

// process is the coordinator's handle of a child.
type process struct {
	cmd    *exec.Cmd
	orders *json.Encoder
	counts *json.Decoder
}

func launch(binary, role, cpus string) (*process, error) {
	cmd := exec.Command("taskset", "-c", cpus, binary, "--role", role)
	cmd.Stderr = os.Stderr
	in, errIn := cmd.StdinPipe() // the child ends with its input
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
		return nil, err
	}
	return &process{cmd, json.NewEncoder(in), json.NewDecoder(out)}, nil
}

func (p *process) ask(o order) (c counts, _ error) {
	if err := p.orders.Encode(o); err != nil {
		return c, err
	}
	return c, p.counts.Decode(&c)
}

func (p *process) signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have ended already
	_ = p.cmd.Wait()
}

// site is a center and its peers.
type site struct {
	setting
	center  *process
	others  []*process
	targets []string
	rate    float64
}

func startSite(at setting) (s *site, err error) {
	s = &site{setting: at}
	if err := s.startCenter(); err != nil {
		return s, err
	}
	for i := range *processes {
		p, err := launch(*peersBin, "peers", "1-"+strconv.Itoa(runtime.NumCPU()-1))
		if err != nil {
			return s, err
		}
		s.others = append(s.others, p)
		part := at
		part.Peers = (at.Peers + i) / *processes
		c, err := p.ask(order{Start: &part})
		if err != nil {
			return s, err
		}
		s.targets = append(s.targets, c.Addresses...)
	}
	_, err = s.center.ask(order{Targets: s.targets})
	return s, err
}

func (s *site) startCenter() (err error) {
	if s.center, err = launch(*centerBin, "center", "0"); err != nil {
		return err
	}
	_, err = s.center.ask(order{Start: &s.setting, Work: *work, Targets: s.targets, Rate: s.rate})
	return err
}

func (s *site) stop() {
	for _, p := range append(s.others, s.center) {
		if p != nil {
			p.kill()
		}
	}
}

// sample is the counts at one time.
type sample struct {
	at            time.Time
	center, total counts
}

// sample returns the counts. If offered is not 0, it also sets the operations a second of all peers together.
func (s *site) sample(offered float64) (sample, error) {
	o := order{Rate: offered / float64(s.Peers)}
	s.rate = cmp.Or(o.Rate, s.rate)
	center, err := s.center.ask(o)
	now := sample{at: time.Now(), center: center, total: center}
	for _, p := range s.others {
		c, errPeers := p.ask(o)
		err = cmp.Or(err, errPeers)
		now.total = now.total.plus(1, c)
	}
	return now, err
}

// perSecond returns the rates since an earlier sample.
func (s sample) perSecond(since sample) (center, total counts) {
	seconds := s.at.Sub(since.at).Seconds()
	return counts{}.plus(1/seconds, s.center.plus(-1, since.center)), counts{}.plus(1/seconds, s.total.plus(-1, since.total))
}

// measure offers a load, and returns the rates once it has settled.
func (s *site) measure(offered float64) (center, total counts, _ error) {
	_, errOffer := s.sample(offered)
	time.Sleep(*period / 2)
	before, errBefore := s.sample(0)
	time.Sleep(*period)
	after, errAfter := s.sample(0)
	center, total = after.perSecond(before)
	return center, total, cmp.Or(errOffer, errBefore, errAfter)
}
