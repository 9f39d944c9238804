//go:build unix

// Package counters is an application of grains for tests with real processes. Its counters share a directory as their store, call each
// other from Receive and from Awaits, and report to another as they stop. It also builds with the last release.
//
// Owner: each activation has its own state. An App is safe for concurrent use.
package counters

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
)

// The counters are numbered from 0. Those below Awaiting call another in an Await, and the rest below Nested do so in Receive.
// Those from Count to Busy answer late: see answerLate.
const (
	Awaiting = 20
	Nested   = 40
	Count    = 60
	Busy     = 80
)

const (
	kind       = "stored-counter"
	patience   = 30 * time.Second
	storeTime  = 2 * time.Millisecond
	reportTime = 200 * time.Millisecond
	maxValue   = 1 << 24
)

// ErrStale belongs into Config.Errors.
var ErrStale = errors.New("another activation has written the counter")

// App is one process of the application. Set all fields before the cluster starts.
type App struct {
	Store   string // a directory
	Node    *actors.Node
	Cluster *cluster.Cluster
}

// Kind returns the counters' kind.
func (a *App) Kind() *cluster.Kind {
	return cluster.NewKind(kind, actor.PropsFromProducer(func() actor.Actor { return &counter{App: a} }))
}

// Add increments a counter, and returns its new value.
func (a *App) Add(ctx context.Context, number int) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	identity := fmt.Sprint(number, "-counter")
	if number >= Count && number%8 >= 4 {
		return a.request(identity)
	}
	reply, err := grain.Ask[[]byte](ctx, a.Node, a.Cluster, identity, kind, []byte("add"))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(reply))
}

// TakeOverlaps returns how many activations have begun while another of the same grain was running, since the last call.
func TakeOverlaps(store string) (int, error) {
	marks, err := filepath.Glob(filepath.Join(store, "overlap-*"))
	for _, mark := range marks {
		err = errors.Join(err, os.Remove(mark))
	}
	return len(marks), err
}

// counter is a grain whose store has a file for each value. Creating that exclusively is the version check.
type counter struct {
	*App
	number, value int
	// running is a file that the activation keeps locked. The kernel releases it if the process is killed.
	running *os.File
}

func (g *counter) file(value int) string {
	return filepath.Join(g.Store, fmt.Sprint(g.number, ".", value))
}

// Receive implements actor.Actor.
func (g *counter) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *cluster.ClusterInit:
		g.number, _ = strconv.Atoi(strings.TrimSuffix(m.Identity.GetIdentity(), "-counter")) // Add has made it
		g.begin()
	case *actor.Stopping:
		if g.number < Nested && g.number%4 == 0 {
			ctx, cancel := context.WithTimeout(context.Background(), reportTime)
			defer cancel()
			_, _ = g.passOn(ctx) // a report may be lost
		}
	case *actor.Stopped:
		check(g.running.Close())
	case job:
		awaitStore(c, 200*time.Millisecond, func() { g.save(replyTo{c, m.caller}, nil) })
	case []byte:
		save := func(_ int, err error) { g.save(c, err) }
		switch {
		case g.number < Awaiting:
			actors.Await(c, g.passOn, save)
		case g.number < Nested:
			save(g.passOn(context.Background()))
		case g.number < Count:
			save(0, nil)
		default:
			g.answerLate(c)
		}
	}
}

func (g *counter) begin() {
	var err error
	g.running, err = os.Create(g.file(0))
	check(err)
	if syscall.Flock(int(g.running.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		mark, err := os.CreateTemp(g.Store, "overlap-")
		check(err)
		check(mark.Close())
	}
	g.value = sort.Search(maxValue, func(value int) bool {
		_, err := os.Lstat(g.file(value + 1))
		return err != nil
	})
}

func (g *counter) passOn(ctx context.Context) (int, error) {
	defer time.Sleep(storeTime)
	return g.Add(ctx, Nested+g.number%(Count-Nested))
}

// save confirms an increment, unless the nested call has failed.
func (g *counter) save(c actor.Context, nested error) {
	switch {
	case nested != nil:
		c.Respond(nested)
	case os.Symlink(c.Self().GetAddress(), g.file(g.value+1)) != nil:
		c.Respond(ErrStale)
		c.Stop(c.Self())
	default:
		g.value++
		c.Respond([]byte(strconv.Itoa(g.value)))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
