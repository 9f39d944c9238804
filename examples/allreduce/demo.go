package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync"
	"time"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/faultproxy"
)

const (
	memberCount = 4
	anyPort     = "127.0.0.1:0"
	// demoVariable is set in the processes that the demo starts, to its secret.
	demoVariable = "ALLREDUCE_DEMO"
)

// demoHost is a node with a proxy in front of its second and its third rail, so that the demo has cables to cut.
type demoHost struct {
	*actors.Node
	cables [2]*faultproxy.Proxy
}

func startDemoHost(secret string) (h demoHost, err error) {
	rails := []rail.Binding{rail.TCP(anyPort)}
	for i := range h.cables {
		free, err := net.Listen("tcp", anyPort)
		if err != nil {
			return h, err
		}
		address := free.Addr().String()
		h.cables[i], err = faultproxy.Listen(faultproxy.Config{Address: anyPort, Target: address})
		if err = errors.Join(err, free.Close()); err != nil {
			return h, err
		}
		rails = append(rails, rail.TCP(address, rail.Advertised(h.cables[i].Addr())))
	}
	h.Node, err = start(rails, secret)
	return h, err
}

// serveDemo prints the address of a member's node, and runs that until the input ends. Each line of input names a fault.
func serveDemo() error {
	h, err := startDemoHost(os.Getenv(demoVariable))
	if err != nil {
		return err
	}
	fmt.Println(h.Address())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		switch lines.Text() {
		case "cut":
			h.cables[0].Cut(faultproxy.Reset)
		case "silence":
			h.cables[1].Cut(faultproxy.BlackHole)
		}
	}
	return shutdown(h.Node)
}

// process runs a member's node. It ends when its input does, so it does not outlive the demo.
type process struct {
	*exec.Cmd
	in      io.WriteCloser
	address string
}

func startProcess(ctx context.Context, secret string) (p process, err error) {
	program, err := os.Executable()
	if err != nil {
		return p, err
	}
	p.Cmd = exec.CommandContext(ctx, program)
	p.Env, p.Stderr = append(os.Environ(), demoVariable+"="+secret), os.Stderr
	out, errOut := p.StdoutPipe()
	p.in, err = p.StdinPipe()
	if err = errors.Join(err, errOut); err != nil {
		return p, err
	}
	if err = p.Start(); err != nil {
		return p, err
	}
	_, err = fmt.Fscanln(out, &p.address)
	return p, err
}

// runDemo leaves the cleanup after an error to the end of the process.
func runDemo(ctx context.Context, count int) error {
	secret := rand.Text()
	var processes []process
	var addresses []string
	for range memberCount {
		p, err := startProcess(ctx, secret)
		if err != nil {
			return fmt.Errorf("starting a member: %w", err)
		}
		processes, addresses = append(processes, p), append(addresses, p.address)
	}
	h, err := startDemoHost(secret)
	if err != nil {
		return err
	}
	o, err := newOwner(ctx, h.Node, addresses, count)
	if err != nil {
		return err
	}
	if err = play(ctx, o, processes); err != nil {
		return err
	}
	err = errors.Join(o.group.Stop(ctx), shutdown(h.Node))
	for _, p := range processes[:memberCount-1] {
		err = errors.Join(err, p.in.Close(), p.Wait())
	}
	if err == nil {
		fmt.Println("passed")
	}
	return err
}

// play causes each fault just after a round has begun, and runs two rounds with it.
func play(ctx context.Context, o *owner, processes []process) error {
	tell := func(fault string) func() error {
		return func() (err error) {
			for _, p := range processes {
				_, errWrite := fmt.Fprintln(p.in, fault)
				err = errors.Join(err, errWrite)
			}
			return err
		}
	}
	round := 0
	for _, scene := range []struct {
		title   string
		fault   func() error
		members int
	}{
		{fmt.Sprintf("%d members with 3 rails each; vectors of %d values", memberCount, o.count), func() error { return nil }, memberCount},
		{"cutting the second cable of each member", tell("cut"), memberCount},
		{"making the third cable silent", tell("silence"), memberCount},
		{"killing the last member", processes[memberCount-1].Process.Kill, memberCount - 1},
	} {
		fmt.Println(scene.title)
		caused := make(chan error, 1)
		begin := sync.OnceFunc(func() { time.AfterFunc(5*time.Millisecond, func() { caused <- scene.fault() }) })
		_, err := o.round(ctx, round+1, begin)
		if err = errors.Join(err, <-caused); err != nil {
			return err
		}
		round += 2
		if members, err := o.round(ctx, round, begin); err != nil {
			return err
		} else if members != scene.members {
			return fmt.Errorf("%d members have taken part, and not %d", members, scene.members)
		}
	}
	return nil
}
