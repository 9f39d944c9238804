package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"railyard/examples/replicator/internal/node"
	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/ports"
)

const (
	nodes      = 3
	volume     = "demo"
	lookEvery  = 50 * time.Millisecond
	readyLooks = 1200 // counted, and not a time: a host that stood still meanwhile is nobody's fault
	calmLooks  = 1800
)

// machine is a node as a process. Owner: the story, one goroutine.
type machine struct {
	name    string // for people
	dir     string
	address replica.Name
	listen  []string // what the process listens on, and what others dial
	process *exec.Cmd
	exited  chan error
}

// cluster is the nodes, and the networks that join them.
type cluster struct {
	program  string
	dir      string
	size     int64
	networks []*network
	single   bool // each node has one processor (GOMAXPROCS), where they share a few with others and no disk holds one up
	plain    bool // the nodes have the default log, instead of one that wraps around soon
	machines []*machine
	added    int        // machines ever added
	disks    *loopDisks // nil: the nodes share the file system of dir
}

// build makes networks and folders, and starts every node with a volume that is new.
func build(ctx context.Context, program, dir string, size int64) (*cluster, error) {
	return raise(ctx, &cluster{program: program, dir: dir, size: size, networks: []*network{newNetwork(), newNetwork()}})
}

// raise starts the nodes of a cluster. Without networks they dial each other, on two addresses each.
func raise(ctx context.Context, c *cluster) (*cluster, error) {
	for range nodes {
		if _, err := c.addMachine(); err != nil {
			return c, err
		}
	}
	for _, m := range c.machines {
		if err := c.start(m, "--new"); err != nil {
			return c, err
		}
	}
	return c, c.calm(ctx)
}

// restart stops all nodes, and starts them with a further flag.
func (c *cluster) restart(ctx context.Context, flag string) error {
	if err := c.stop(); err != nil {
		return err
	}
	for _, m := range c.machines {
		if err := c.start(m, flag); err != nil {
			return err
		}
	}
	return c.calm(ctx)
}

// addMachine assigns a directory and addresses to one more node.
func (c *cluster) addMachine() (*machine, error) {
	free, err := ports.Free(2)
	if err != nil {
		return nil, err
	}
	c.added++
	m := &machine{name: fmt.Sprintf("node %d", c.added), dir: filepath.Join(c.dir, fmt.Sprintf("node%d", c.added))}
	if c.disks != nil {
		if err := c.disks.mount(m.dir); err != nil {
			return nil, err
		}
	}
	for rail, at := range free {
		listen, dialed := at.String(), at.String()
		if c.networks != nil {
			if dialed, err = c.networks[rail].tap(listen); err != nil {
				return nil, err
			}
			listen += "=" + dialed
		}
		m.listen = append(m.listen, listen)
		if m.address == "" {
			m.address = replica.Name(dialed)
		}
	}
	c.machines = append(c.machines, m)
	return m, nil
}

func (m *machine) socket() string { return m.dir + ".sock" }

// start starts a node's process, and returns when it says that it is ready.
func (c *cluster) start(m *machine, more ...string) error {
	args := append([]string{"serve", "--data", m.dir, "--volume", volume, "--size", fmt.Sprint(c.size), "--nbd", "unix:" + m.socket()},
		more...)
	if !c.plain {
		args = append(args, "--log-size", "16M")
	}
	for _, l := range m.listen {
		args = append(args, "--rail", l)
	}
	for _, o := range c.machines {
		if o != m {
			args = append(args, "--peer", string(o.address))
		}
	}
	log, err := os.OpenFile(m.dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("%s has no log: %w", m.name, err)
	}
	defer log.Close()
	cmd := exec.Command(c.program, args...)
	cmd.Stderr = log
	if c.single {
		cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return fmt.Errorf("%s has no output: %w", m.name, err)
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("starting %s: %w", m.name, err)
	}
	m.process, m.exited = cmd, make(chan error, 1)
	ready := make(chan bool, 1)
	go func() {
		ready <- bufio.NewScanner(out).Scan()
		m.exited <- cmd.Wait()
	}()
	ok, there := soon(ready)
	switch {
	case !there:
		return fmt.Errorf("%s is not ready after %v: see %s.log", m.name, readyLooks*lookEvery, m.dir)
	case !ok:
		return fmt.Errorf("%s exited at startup: see %s.log", m.name, m.dir)
	}
	return nil
}

// soon waits for what comes from a node that runs; not there: it has not come.
func soon[T any](c <-chan T) (got T, there bool) {
	for range readyLooks {
		select {
		case got = <-c:
			return got, true
		case <-time.After(lookEvery):
		}
	}
	return got, false
}

func (m *machine) signal(s syscall.Signal) { _ = m.process.Process.Signal(s) }

// kill ends a process as a crash does.
func (m *machine) kill() {
	m.signal(syscall.SIGKILL)
	<-m.exited //nolint:errcheck // it was to end badly
	m.process = nil
}

// stop ends every node in good order.
func (c *cluster) stop() error {
	var list []error
	for _, m := range c.machines {
		if m.process == nil {
			continue
		}
		m.signal(syscall.SIGCONT)
		m.signal(syscall.SIGTERM)
	}
	for _, m := range c.machines {
		if m.process == nil {
			continue
		}
		err, there := soon(m.exited)
		switch {
		case !there:
			m.kill()
			list = append(list, fmt.Errorf("%s did not exit", m.name))
			continue
		case err != nil:
			list = append(list, fmt.Errorf("%s failed, see %s.log: %w", m.name, m.dir, err))
		}
		m.process = nil
	}
	return errors.Join(list...)
}

// remove ends everything, whatever it is doing.
func (c *cluster) remove() {
	for _, m := range c.machines {
		if m.process != nil {
			m.kill()
		}
	}
	for _, n := range c.networks {
		n.remove()
	}
}

// ask returns the status of the node that is primary, if one answers.
func (c *cluster) ask(ctx context.Context) (*machine, node.Status, bool) {
	for _, m := range c.machines {
		if m.process == nil {
			continue
		}
		brief, done := context.WithTimeout(ctx, time.Second)
		s, err := node.Ask(brief, m.dir)
		done()
		if err == nil && s.Open {
			return m, s, true
		}
	}
	return nil, node.Status{}, false
}

// until waits until a primary's status is as wanted.
func (c *cluster) until(ctx context.Context, what string, good func(node.Status) bool) (*machine, error) {
	for range calmLooks {
		if m, s, ok := c.ask(ctx); ok && good(s) {
			return m, nil
		}
		select {
		case <-time.After(lookEvery):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return nil, fmt.Errorf("%s: not within %v", what, calmLooks*lookEvery)
}

// calm waits until all nodes are in sync.
func (c *cluster) calm(ctx context.Context) error {
	_, err := c.until(ctx, "all nodes in sync", func(s node.Status) bool { return len(s.Roster.InSync) == nodes })
	return err
}

// even waits until all nodes have everything.
func (c *cluster) even(ctx context.Context) error {
	_, err := c.until(ctx, "all nodes caught up", func(s node.Status) bool {
		behind := slices.ContainsFunc(s.Peers, func(p replica.PeerStatus) bool {
			return !p.InSync || !p.Running || p.Filling || p.Behind > 0
		})
		return len(s.Roster.InSync) == nodes && !behind
	})
	return err
}
