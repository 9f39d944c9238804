package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vishvananda/netlink"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const (
	lead   = 1500 * time.Millisecond // of load before a defect that arrives later
	settle = 3 * time.Second
	// These take the place of a defect's name.
	alone, aloneOnWire, equal = "alone", "alone-on-wire", "equal"
)

var defects = []string{"slow", "long", "loss2", "loss10", "mtu", "flap"}

type cell struct {
	load, defect string
	rail         int
	later        bool
}

func (c cell) String() string {
	name := c.load + "/" + c.defect
	switch {
	case c.cut(1).Kind == 0:
		return name
	case c.later:
		return fmt.Sprintf("%s/%d/later", name, c.rail)
	default:
		return fmt.Sprintf("%s/%d/start", name, c.rail)
	}
}

func cells() (all []cell) {
	for _, l := range loads {
		if l.name == floodBesideCalls {
			all = append(all, cell{load: l.name, defect: equal}, cell{load: l.name, defect: "tenth"})
			continue
		}
		for _, defect := range defects {
			for i := range 4 {
				all = append(all, cell{l.name, defect, i / 2, i%2 == 1})
			}
		}
		if l.pace == 0 {
			all = append(all, cell{load: l.name, defect: equal})
		}
	}
	return all
}

// baseline returns the cell with the healthy rail alone. A delay needs wires in user space, so its baseline has one too.
func (c cell) baseline() cell {
	if c.defect == "long" {
		return cell{load: c.load, defect: aloneOnWire}
	}
	return cell{load: c.load, defect: alone}
}

func (c cell) cut(rate int64) lab.Cut {
	return map[string]lab.Cut{
		"slow":   {Kind: lab.Slow, Rate: rate / 40},
		"tenth":  {Kind: lab.Slow, Rate: rate / 10},
		"long":   {Kind: lab.Delay, Delay: 25 * time.Millisecond},
		"loss2":  {Kind: lab.Loss, Percent: 2},
		"loss10": {Kind: lab.Loss, Percent: 10},
		"mtu":    {Kind: lab.DropLarge, MTU: 1400},
		"flap":   {Kind: lab.Flap, Down: 300 * time.Millisecond, Up: 900 * time.Millisecond},
	}[c.defect]
}

// meets reports whether the cell's result reaches its floors.
func (c cell) meets(got, base result) bool {
	prompt := got.P99 <= 2*base.P99+5*time.Millisecond
	if c.defect == equal {
		return got.PerSecond >= 1.6*base.PerSecond && (prompt || c.load != floodBesideCalls)
	}
	return got.PerSecond >= 0.9*base.PerSecond && prompt
}

type settings struct {
	rate   int64 // bits per second
	window time.Duration
	until  string
}

func (c cell) run(s settings) (r result, err error) {
	options := lab.Options{Rails: 2, Rates: []int64{s.rate}}
	if c.defect == alone || c.defect == aloneOnWire {
		options.Rails = 1
	}
	if c.defect == "long" || c.defect == aloneOnWire {
		options.Delay = time.Nanosecond
	}
	l, err := lab.New(options)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	j := job{Skip: settle, Window: s.window, Until: s.until}
	ctx, cancel := context.WithTimeout(context.Background(), lead+j.Skip+j.Window+patience)
	defer cancel()
	server, err := nodeproc.Start(ctx, nodeConfig{Rails: l.Rails()}, nodeproc.Options{Within: l.Within(lab.B)})
	if err != nil {
		return r, err
	}
	defer server.Kill()
	if !c.later {
		if err := c.impair(l, s.rate); err != nil {
			return r, err
		}
	}
	client, err := nodeproc.Start(ctx, nodeConfig{Rails: l.Rails(), Load: c.load}, nodeproc.Options{Within: l.Within(lab.A)})
	if err != nil {
		return r, err
	}
	defer client.Kill()
	if !c.later {
		return measureCommand.Call(ctx, client, j)
	}
	j.Skip += lead
	impaired := make(chan error, 1)
	time.AfterFunc(lead, func() { impaired <- c.impair(l, s.rate) })
	r, err = measureCommand.Call(ctx, client, j)
	return r, errors.Join(err, <-impaired)
}

func (c cell) impair(l *lab.Lab, rate int64) error {
	cut := c.cut(rate)
	if cut.Kind == 0 {
		return nil
	}
	if cut.Kind == lab.Loss { // lose packets, not whole GSO batches
		single := func() error {
			nic, err := netlink.LinkByName(fmt.Sprint("rail", c.rail))
			if err != nil {
				return err
			}
			return netlink.LinkSetGSOMaxSegs(nic, 1)
		}
		if err := errors.Join(l.Do(lab.A, single), l.Do(lab.B, single)); err != nil {
			return err
		}
	}
	_, err := l.Cut(c.rail, cut)
	return err
}
