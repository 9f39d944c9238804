package world

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"
	"github.com/asynkron/protoactor-go/extensions"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/network"
	"railyard/test/nodes/releases/internal/program"
)

// Node is an actors.Node of any release.
type Node interface {
	Send(ctx context.Context, to *actor.PID, message any) error
	Connect(ctx context.Context, address string) error
	Spawn(ctx context.Context, address, kind string) (*actor.PID, error)
	// StartMember starts a group of one, and returns its member.
	StartMember(ctx context.Context, address, kind string) (*actor.PID, error)
	Expose(buf []byte) (key []byte, err error)
	// Operate does a put, a fenced put, a get or a flush. If notify is set, that actor is notified with the start of a put's data.
	Operate(ctx context.Context, address string, key, data []byte, op program.Op, notify *actor.PID) error
	Listen(service string) (net.Listener, error)
	Dial(ctx context.Context, address, service string) (net.Conn, error)
	Shutdown(ctx context.Context) error
	// Lost returns how many messages the node has counted as lost.
	Lost() int
	// Unknown reports whether an error is the release's rma.ErrOutcomeUnknown.
	Unknown(err error) bool
	Ask(ctx context.Context, to *actor.PID, message any) (any, error)
	AskAsync(ctx context.Context, to *actor.PID, message any, self *actor.PID, tag any) error
}

// Setup is what a node starts with.
type Setup struct {
	Program     *program.Program
	System      *actor.ActorSystem
	Host        *network.Host
	Addresses   []string
	Kinds       map[string]*actor.Props
	MemberKinds map[string]*actor.Props // for groups
	Logger      *zap.Logger
	Serializer  Serializer
	Undelivered func(message any, cause error)
}

// Starter starts a node of one release.
type Starter func(Setup) (Node, error)

// ControlActors matches the names of all control actors.
const ControlActors = "control*"

// process is one run of a node.
type process struct {
	Node
	w     *world
	index int // of its node
	role  role
	root  *actor.RootContext
	host  *network.Host
	keys  map[int][]byte // of the region of each flow
	// sending counts the node's flows that have not ended.
	sending sync.WaitGroup
	// exited is closed when the process has ended. Its flows then stop, and its actors discard what they have.
	exited chan struct{}
	gone   atomic.Bool
	// reserved holds the IDs of the uploads that have got a key from this process.
	reserved sync.Map
}

func (w *world) launch(node int, r role) {
	system := cloneSystem(w.template, int(w.launched.Add(1)))
	p := &process{w: w, index: node, role: r, root: system.Root, host: w.net.Host(node), exited: make(chan struct{})}
	setup := Setup{Program: w.Program, System: system, Host: p.host, Serializer: Serializer{p}, Undelivered: p.undelivered}
	setup.Logger = p.newLogger()
	setup.Addresses = w.addresses(node, r)
	setup.Kinds, setup.MemberKinds = p.kinds()
	start := w.subject
	if w.Nodes[node].Old {
		start = w.partner
	}
	p.Node = must(start(setup))
	for i, t := range w.Targets {
		if t.Node == node && !t.Spawned {
			p.serve(i)
		}
	}
	if r != standby {
		p.exposeRegions()
		w.latest[node].Store(p)
	}
}

// exposeRegions registers the memory that flows put into, or get from.
func (p *process) exposeRegions() {
	w := p.w
	p.keys = make(map[int][]byte)
	for i, f := range w.Flows {
		region := w.regions[i]
		if f.Op == program.Get {
			region = w.payloads[:f.Size]
		}
		if region != nil && w.Targets[f.To].Node == p.index {
			if f.Announce != program.Unannounced {
				spoil(region) // the memory is that of the earlier process
			}
			p.keys[i] = must(p.Expose(region))
		}
	}
}

// newLogger returns a logger that records the process's warnings.
func (p *process) newLogger() *zap.Logger {
	w, out := p.w, io.Discard
	if w.trace {
		out = os.Stderr
	}
	enabled := zap.LevelEnablerFunc(func(level zapcore.Level) bool { return level >= zap.WarnLevel && !p.gone.Load() })
	core := zapcore.NewCore(zapcore.NewConsoleEncoder(zap.NewDevelopmentEncoderConfig()), zapcore.AddSync(out), enabled)
	return zap.New(core, zap.Fields(zap.Int("node", p.index)), zap.Hooks(func(entry zapcore.Entry) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.fates[p.index].Warnings = append(w.fates[p.index].Warnings, entry.Message)
		return nil
	}))
}

// cloneSystem returns a new system with one table of processes. The 1,024 tables of actor.NewActorSystem would take most of a run's time.
func cloneSystem(template *actor.ActorSystem, table int) *actor.ActorSystem {
	system := new(*template)
	system.ID = fmt.Sprint("process", table)
	system.ProcessRegistry = &actor.ProcessRegistryValue{ActorSystem: system, Address: template.Address(),
		LocalPIDs: &actor.SliceMap{LocalPIDs: template.ProcessRegistry.LocalPIDs.LocalPIDs[table : table+1]}}
	system.Root = actor.NewRootContext(system, actor.EmptyMessageHeader)
	system.Guardians = actor.NewGuardians(system)
	system.EventStream = eventstream.NewEventStream()
	system.DeadLetter = actor.NewDeadLetter(system)
	system.Extensions = extensions.NewExtensions()
	system.Extensions.Register(actor.NewMetrics(system, nil))
	return system
}

func (p *process) undelivered(message any, cause error) {
	if m := p.w.recordOf(message); m != nil && m.From == p.index {
		p.fail(m, cause)
	}
}

func (p *process) fail(m *history.Message, err error) {
	p.w.failed(m, err, p.Unknown(err) || errors.Is(err, actor.ErrTimeout))
}

// meetFate ends a node's first process as the program says, and starts the second.
func (p *process) meetFate() {
	w := p.w
	n, record := &w.Nodes[p.index], &w.fates[p.index]
	time.Sleep(n.At)
	if n.Fate == program.Finishes {
		p.sending.Wait()
	}
	w.tracef("node %d %s", p.index, n.Fate)
	w.stamp(&record.Leaving)
	if n.Fate == program.Finishes || n.Fate == program.ShutsDown {
		ctx, cancel := within(n.Limit)
		err := p.Shutdown(ctx)
		cancel()
		record.Lost = p.Lost()
		w.tracef("node %d has shut down: %v", p.index, err)
		if err != nil {
			record.Error = err.Error()
			record.Expired = errors.Is(err, context.DeadlineExceeded)
		}
	}
	w.stamp(&record.Gone)
	p.exit(n.Fate == program.Freezes)
	if n.Down != 0 {
		time.Sleep(n.Down)
		w.tracef("node %d is back", p.index)
		if n.Service {
			w.launch(p.index, successor)
			w.launch(p.index, standby)
		} else {
			w.launch(p.index, primary)
		}
		w.stamp(&record.Back)
	}
}

func (p *process) exit(silently bool) {
	p.gone.Store(true)
	close(p.exited)
	if silently {
		p.host.Freeze()
	} else {
		p.host.Crash()
	}
	go p.Shutdown(expired()) //nolint:errcheck // it only frees memory and CPU time; no peer can notice
}

// within returns a context with that timeout, or without one for 0.
func within(timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return context.Background(), func() {}
	}
	return context.WithTimeout(context.Background(), timeout)
}

// expired returns a context for a call that cannot wait.
func expired() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}
