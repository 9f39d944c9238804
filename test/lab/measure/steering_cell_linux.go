package main

import (
	"fmt"
	"time"

	"github.com/vishvananda/netlink"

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

func (c cell) run(s settings) result {
	options := lab.Options{Rails: 2, Rates: []int64{s.rate}}
	if c.defect == alone || c.defect == aloneOnWire {
		options.Rails = 1
	}
	if c.defect == "long" || c.defect == aloneOnWire {
		options.Delay = time.Nanosecond
	}
	site := newSite(options)
	defer site.close()
	startSteering(site, lab.B, steeringRole{})
	if !c.later {
		c.impair(site, s.rate)
	}
	client := startSteering(site, lab.A, steeringRole{Load: c.load})
	j := job{Skip: settle, Window: s.window, Until: s.until}
	if !c.later {
		return j.run(client)
	}
	j.Skip += lead
	impaired := make(chan error, 1)
	time.AfterFunc(lead, func() {
		impaired <- attempt(func() { c.impair(site, s.rate) })
	})
	defer func() { try(<-impaired) }()
	return j.run(client)
}

func (c cell) impair(s *site, rate int64) {
	cut := c.cut(rate)
	if cut.Kind == 0 {
		return
	}
	if cut.Kind == lab.Loss {
		s.onNIC(c.rail, withoutGSO)
	}
	must(s.Cut(c.rail, cut))
}

// withoutGSO makes a NIC lose and queue single packets, not whole batches.
func withoutGSO(nic netlink.Link) error { return netlink.LinkSetGSOMaxSegs(nic, 1) }
