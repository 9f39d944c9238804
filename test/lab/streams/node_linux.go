package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
	"railyard/wire"
)

const service = "check"

const (
	// writeCommand starts a new node that writes to an address, or to its own process if that is empty. It returns the node's address.
	writeCommand nodeproc.Command[string, string] = "write"
	// abandonCommand ends that node without waiting for its peer.
	abandonCommand nodeproc.Command[nodeproc.None, nodeproc.None] = "abandon"
	// tolerateCommand tells the reader that the streams from an address may now fail.
	tolerateCommand nodeproc.Command[string, nodeproc.None] = "tolerate"
	// advanceCommand returns once every writer has made progress, and idleCommand once the abandoned nodes hold no huge pages.
	advanceCommand nodeproc.Command[nodeproc.None, nodeproc.None] = "advance"
	idleCommand    nodeproc.Command[nodeproc.None, nodeproc.None] = "idle"
	// tallyCommand fails if the process has seen a violation.
	tallyCommand nodeproc.Command[nodeproc.None, tally] = "tally"
)

type config struct {
	Hosts     [2]string
	Checksums bool
	Streams   int
	Seed      uint64
}

// tally shows what a run has exercised. All but Checked is counted by the writer, for its sessions with the other process.
type tally struct {
	Checked, Spliced, Recalled, Rerouted uint64 // bytes
	Failovers, RefusedPuts, Sessions     uint64
	CopyReason                           string
}

// process is either end. Its parent sends one command at a time.
type process struct {
	config
	reader    *actors.Node
	checked   atomic.Uint64
	tolerated sync.Map // by address
	violation atomic.Pointer[error]

	writer    *actors.Node
	remote    bool
	writes    []atomic.Uint64 // by worker
	workers   sync.WaitGroup
	abandoned []*actors.Node
	tally     tally
}

func serve(s *nodeproc.Server, c config) (address string, err error) {
	p := &process{config: c}
	if p.reader, err = p.start(7000); err != nil {
		return "", err
	}
	l, err := p.reader.Listen(service)
	if err != nil {
		return "", err
	}
	go p.accept(l)
	writeCommand.Handle(s, p.write)
	abandonCommand.Handle(s, p.abandon)
	advanceCommand.Handle(s, p.advance)
	idleCommand.Handle(s, p.idle)
	tolerateCommand.Handle(s, func(address string) (nodeproc.None, error) {
		p.tolerated.Store(address, true)
		return nodeproc.None{}, nil
	})
	tallyCommand.Handle(s, func(nodeproc.None) (tally, error) {
		if err := p.violation.Load(); err != nil {
			return tally{}, *err
		}
		p.tally.Checked = p.checked.Load()
		return p.tally, nil
	})
	return p.reader.Address(), nil
}

func (p *process) start(port int) (*actors.Node, error) {
	c := actors.Config{Secret: []byte("the secret of the streams lab"), Checksums: p.Checksums, MaxStreams: 1 << 16}
	for _, host := range p.Hosts {
		c.Rails = append(c.Rails, rail.TCP(fmt.Sprint(host, ":", port)))
	}
	n, err := actors.Start(actor.NewActorSystem(nodeproc.Quiet()), c)
	if err != nil {
		return nil, err
	}
	events := n.Events().Subscribe(context.Background())
	go func() {
		for e := range events {
			if errors.As(e.Cause, new(*wire.SumError)) {
				p.judge("", fmt.Errorf("%w: %w", errWrongData, e.Cause))
			}
		}
	}()
	return n, nil
}

// judge records the error of a stream from the given node, unless it is expected.
func (p *process) judge(writer string, err error) {
	if _, tolerated := p.tolerated.Load(writer); errors.Is(err, errWrongData) || err != nil && !tolerated {
		p.violation.CompareAndSwap(nil, &err)
	}
}

func (p *process) accept(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			p.judge("", err)
			return
		}
		writer, _, _ := strings.Cut(c.RemoteAddr().String(), "/")
		go func() { p.judge(writer, check(c, func(n int) { p.checked.Add(uint64(n)) })) }()
	}
}

func (p *process) write(to string) (string, error) {
	n, err := p.start(7001 + len(p.abandoned))
	if err != nil {
		return "", err
	}
	p.writer, p.remote = n, to != ""
	streams := p.Streams
	if !p.remote {
		to, streams = p.reader.Address(), 2
	}
	p.writes = make([]atomic.Uint64, streams)
	for i := range streams {
		// In a crowd, a stream takes long to get a ring. So a few start early and never end.
		const crowd, pioneers = 16, 2
		endless, writes := streams > crowd && i < pioneers, &p.writes[i]
		if streams > crowd && i == pioneers {
			if err := p.awaitPuts(); err != nil {
				return "", err
			}
		}
		r := rand.New(rand.NewPCG(p.Seed, uint64(len(p.abandoned)<<20+i)))
		p.workers.Go(func() { p.judge(n.Address(), work(n, to, r, endless, writes)) })
	}
	return n.Address(), nil
}

// work writes one stream after another, until one fails.
func work(n *actors.Node, to string, r *rand.Rand, endless bool, writes *atomic.Uint64) error {
	for {
		c, err := n.Dial(context.Background(), to, service)
		if err != nil {
			return err
		}
		t := newTransfer(r)
		if endless {
			t.Size, t.ReadSize = 1<<50, 1<<50
		}
		if err := t.write(c, r, func() { writes.Add(1) }); err != nil {
			return err
		}
	}
}

func (p *process) abandon(none nodeproc.None) (nodeproc.None, error) {
	if s, t := p.writer.Snapshot(), &p.tally; p.remote {
		t.Spliced += s.Streams.SplicedBytes
		t.Recalled += s.Totals.MessageCopyBytes
		t.Rerouted += s.Totals.ReroutedBytes
		t.Failovers += s.Totals.Retired
		t.RefusedPuts += s.Totals.Refused
		t.Sessions++
		t.CopyReason = s.Streams.CopyReason
	}
	p.tolerated.Store(p.writer.Address(), true)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	_ = p.writer.Shutdown(ctx) // it reports the lost data
	p.workers.Wait()
	p.abandoned = append(p.abandoned, p.writer)
	return none, nil
}

func (p *process) advance(none nodeproc.None) (nodeproc.None, error) {
	for i := range p.writes {
		p.writes[i].Store(0)
	}
	for i := range p.writes {
		if !eventually(func() bool { return p.writes[i].Load() > 0 }) {
			return none, fmt.Errorf("writer %d hangs", i)
		}
	}
	return none, p.awaitPuts()
}

// awaitPuts returns once streams are writing through rings.
func (p *process) awaitPuts() error {
	before := p.writer.Snapshot().Totals.Completed
	if !eventually(func() bool { return p.writer.Snapshot().Totals.Completed > before+32 }) {
		return errors.New("no stream uses a ring")
	}
	return nil
}

func (p *process) idle(none nodeproc.None) (nodeproc.None, error) {
	for _, n := range p.abandoned {
		if !eventually(func() bool { return n.Snapshot().Streams.HugePageBytes == 0 }) {
			return none, fmt.Errorf("a node that has shut down keeps huge pages: %+v", n.Snapshot().Streams)
		}
	}
	return none, nil
}

func eventually(holds func() bool) bool {
	for began := time.Now(); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			return false
		}
	}
	return true
}
