package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"text/tabwriter"
	"time"

	"railyard/examples/replicator/internal/node"
)

// Config of a demo.
type Config struct {
	Program string        // this program, which is started as nodes
	Dir     string        // where nodes keep their data; empty: a folder that is removed
	Size    int64         // bytes of the volume; 0: 64 MiB
	Scene   time.Duration // how long each fault lasts; 0: 3 s
	Kills   int           // of any node, one after the other, after all the rest
	Out     io.Writer

	Old      string        // the program of the earlier release, for Upgrade and Rollback
	MaxPause time.Duration // what a handover may add to a request in Handovers; 0: no limit
}

// complete sets what was left out, and makes the folder. What it gives is called with how all has ended.
func (cfg Config) complete() (Config, func(error) error, error) {
	if cfg.Size == 0 {
		cfg.Size = 64 << 20
	}
	if cfg.Scene == 0 {
		cfg.Scene = 3 * time.Second
	}
	clean := func(err error) error { return err }
	if cfg.Dir == "" {
		dir, err := os.MkdirTemp("", "replicator")
		if err != nil {
			return cfg, nil, fmt.Errorf("creating the data directory: %w", err)
		}
		cfg.Dir = dir
		clean = func(err error) error {
			if err == nil {
				return os.RemoveAll(dir)
			}
			return fmt.Errorf("%w (the nodes' logs are in %s)", err, dir)
		}
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return cfg, nil, fmt.Errorf("creating the trial directory: %w", err)
	}
	return cfg, clean, nil
}

// row is a line of the table.
type row struct {
	what       string
	longest    time.Duration
	operations int
	connects   int
}

// story is a run.
type story struct {
	cfg     Config
	cluster *cluster
	load    *load
	rows    []row
}

// Run tells the story. Nil: every acknowledged write was there, and the copies are identical.
func Run(ctx context.Context, cfg Config) (err error) {
	cfg, clean, err := cfg.complete()
	if err != nil {
		return err
	}
	defer func() { err = clean(err) }()
	s := &story{cfg: cfg}
	s.say("three nodes on two networks, a volume of %d MiB, each write acknowledged when two disks have it", cfg.Size>>20)
	s.cluster, err = build(ctx, cfg.Program, cfg.Dir, cfg.Size)
	defer s.cluster.remove()
	if err != nil {
		return err
	}
	var addresses []string
	for _, m := range s.cluster.machines {
		addresses = append(addresses, "unix:"+m.socket())
	}
	s.load = newLoad(ctx, addresses, cfg.Size)
	err = s.tell(ctx)
	if stopped := s.load.stop(); err == nil {
		err = stopped
	}
	if err != nil {
		return err
	}
	return s.compare(ctx)
}

func (s *story) say(format string, args ...any) { _, _ = fmt.Fprintf(s.cfg.Out, format+"\n", args...) }

// tell breaks one thing after the other, and waits each time until all is well again.
func (s *story) tell(ctx context.Context) error {
	c := s.cluster
	if err := s.scene(ctx, "no failure", func() error { return s.rest(ctx) }); err != nil {
		return err
	}
	err := s.scene(ctx, "a network is cut", func() error {
		c.networks[0].cut()
		defer c.networks[0].join()
		return s.rest(ctx)
	})
	if err != nil {
		return err
	}
	_, replica, err := s.roles(ctx)
	if err != nil {
		return err
	}
	err = s.scene(ctx, "a replica is stopped ("+replica.name+")", func() error {
		replica.signal(syscall.SIGSTOP)
		defer replica.signal(syscall.SIGCONT)
		return s.rest(ctx)
	})
	if err != nil {
		return err
	}
	if err := s.crash(ctx, "a replica is killed", replica); err != nil {
		return err
	}
	primary, _, err := s.roles(ctx)
	if err != nil {
		return err
	}
	if err := s.crash(ctx, "the primary is killed", primary); err != nil || s.cfg.Kills == 0 {
		return err
	}
	return s.scene(ctx, fmt.Sprintf("a random node is killed, %d times", s.cfg.Kills), func() error { return s.kills(ctx) })
}

// kills kills one node or another, at any moment, and has each catch up before the next.
func (s *story) kills(ctx context.Context) error {
	for n := range s.cfg.Kills {
		m := s.cluster.machines[rand.IntN(nodes)]
		select {
		case <-time.After(rand.N(s.cfg.Scene)):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		m.kill()
		if err := s.cluster.start(m); err != nil {
			return err
		}
		if err := s.cluster.calm(ctx); err != nil {
			return fmt.Errorf("after kill %d, of %s: %w", n+1, m.name, err)
		}
	}
	return nil
}

// crash kills a node, and starts it again.
func (s *story) crash(ctx context.Context, what string, m *machine) error {
	err := s.scene(ctx, fmt.Sprintf("%s (%s)", what, m.name), func() error {
		m.kill()
		return s.rest(ctx)
	})
	if err != nil {
		return err
	}
	return s.scene(ctx, m.name+" comes back", func() error { return s.cluster.start(m) })
}

// scene does something, and waits until all nodes are in sync, if they can be.
func (s *story) scene(ctx context.Context, what string, do func() error) error {
	_, _, _, _ = s.load.look() // what was before is no part of it
	if err := do(); err != nil {
		return err
	}
	whole := true
	for _, m := range s.cluster.machines {
		whole = whole && m.process != nil
	}
	if whole {
		if err := s.cluster.calm(ctx); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
	r := row{what: what}
	var err error
	r.longest, r.operations, r.connects, err = s.load.look()
	s.rows = append(s.rows, r)
	s.say("%-36s longest pause %v", what, r.longest.Round(100*time.Microsecond))
	return err
}

func (s *story) rest(ctx context.Context) error {
	select {
	case <-time.After(s.cfg.Scene):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// roles finds the primary, and a node that is none, which the client does not go through.
func (s *story) roles(ctx context.Context) (primary, replica *machine, err error) {
	primary, err = s.cluster.until(ctx, "a primary", func(node.Status) bool { return true })
	if err != nil {
		return nil, nil, err
	}
	for i, m := range s.cluster.machines {
		if m != primary && (s.load == nil || i != s.load.entry()) {
			return primary, m, nil
		}
	}
	return nil, nil, errors.New("there is no replica")
}

// compare reads everything back through the primary, ends the nodes, and compares their images.
func (s *story) compare(ctx context.Context) error {
	if err := s.load.everything(); err != nil {
		return err
	}
	if err := s.cluster.even(ctx); err != nil {
		return err
	}
	s.load.mu.Lock()
	c := s.load.conn
	s.load.mu.Unlock()
	s.load.lose(c)
	if err := s.cluster.stop(); err != nil {
		return err
	}
	var first []byte
	for _, m := range s.cluster.machines {
		image, err := os.ReadFile(filepath.Join(m.dir, "image"))
		if err != nil {
			return fmt.Errorf("%s has no image: %w", m.name, err)
		}
		if first == nil {
			first = image
		}
		if !bytes.Equal(first, image) {
			return fmt.Errorf("the images of %s and of %s differ", s.cluster.machines[0].name, m.name)
		}
	}
	s.table()
	return nil
}

func (s *story) table() {
	w := tabwriter.NewWriter(s.cfg.Out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "\nwhat happened\tlongest pause\toperations\treconnects")
	total := 0
	for _, r := range s.rows {
		_, _ = fmt.Fprintf(w, "%s\t%v\t%d\t%d\n", r.what, r.longest.Round(100*time.Microsecond), r.operations, r.connects)
		total += r.operations
	}
	_ = w.Flush()
	s.say("\n%d operations; every acknowledged write read back, the three images are identical", total)
}
