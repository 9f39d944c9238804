package main

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"

	"railyard/rail"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// network is two hosts with rails between them. One machine may stand for both.
type network interface {
	// listen returns the rails of a node on that host, all with this TCP port.
	listen(at lab.Side, port int) []string
	// place returns the options that start a process on that host.
	place(at lab.Side) nodeproc.Options
	cut(rail int, c lab.Cut) error
	heal(rail int) error
	close() error
}

// labNetwork is a lab of two network namespaces.
type labNetwork struct{ *lab.Lab }

func (h labNetwork) listen(at lab.Side, port int) []string {
	var all []string
	for i := range h.Rails() {
		all = append(all, fmt.Sprintf("%s:%d", h.Address(at, i), port))
	}
	return all
}

func (h labNetwork) place(at lab.Side) nodeproc.Options {
	return nodeproc.Options{Within: h.Within(at)}
}

func (h labNetwork) cut(rail int, c lab.Cut) error {
	_, err := h.Cut(rail, c)
	return err
}

func (h labNetwork) heal(rail int) error {
	_, err := h.Heal(rail)
	return err
}

func (h labNetwork) close() error { return h.Close() }

// nicNetwork is pairs of this machine's NICs that reach each other, and the user's program that cuts their links.
type nicNetwork struct {
	ends   [2][]string // by side: IP addresses, and RDMA ports as DEVICE/PORT
	cutter string      // takes a line of a demo script as its arguments, such as "cut 0 blackhole"
}

// cutterCuts are the faults that a cutter supports.
var cutterCuts = []lab.Kind{lab.LinkDown, lab.BlackHole, lab.OneWay, lab.Slow}

var errCutter = errors.New("the cutter failed")

func (c nicNetwork) listen(at lab.Side, port int) []string {
	var all []string
	for _, nic := range c.ends[at] {
		all = append(all, fmt.Sprintf("%s:%d", nic, port))
	}
	return all
}

func (c nicNetwork) place(lab.Side) nodeproc.Options { return nodeproc.Options{} }

func (c nicNetwork) cut(rail int, how lab.Cut) error {
	switch how.Kind {
	case lab.LinkDown:
		return c.do("cut", rail, "reset")
	case lab.BlackHole:
		return c.do("cut", rail, "blackhole")
	case lab.OneWay:
		return c.do("cut", rail, "oneway", [...]string{lab.A: "to-target", lab.B: "to-source"}[how.Where])
	case lab.Slow:
		return c.do("slow", rail, strconv.FormatInt(how.Rate/8, 10))
	default:
		return fmt.Errorf("%w: it does not support %s", errCutter, how.Kind)
	}
}

func (c nicNetwork) heal(rail int) error { return c.do("heal", rail) }

func (c nicNetwork) do(word string, rail int, more ...string) error {
	args := append([]string{word, strconv.Itoa(rail)}, more...)
	if out, err := exec.Command(c.cutter, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s %s: %w: %s", errCutter, c.cutter, strings.Join(args, " "), err, out)
	}
	return nil
}

func (c nicNetwork) close() error { return nil }

// binding parses a rail that listen returned.
func binding(at string) (rail.Binding, error) {
	device, rest, rdma := strings.Cut(at, "/")
	if !rdma {
		return rail.TCP(at), nil
	}
	var port int
	var wired uint16
	if _, err := fmt.Sscanf(rest, "%d:%d", &port, &wired); err != nil {
		return rail.Binding{}, fmt.Errorf("%q is no RDMA port: %w", at, err)
	}
	return rail.Verbs(device, port, rail.WiredAt(wired)), nil
}
