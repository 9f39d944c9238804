package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"runtime"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/rma"
)

const (
	floodBlock = 256 << 10
	// plainTCP is the load that has a connection of its own on each NIC.
	plainTCP = "tcp"
	// computing is the load that keeps every worker of the peer busy, so that the goroutines of its rails wait long for a CPU.
	computing     = "computing"
	workersPerCPU = 48
)

// floodLoads start goroutines that run until the process ends.
var floodLoads = map[string]func(*floodNode, floodJob){
	"tiny":    flood(8),
	"small":   flood(64),
	"flood":   flood(16 << 10),
	"large":   flood(1 << 20),
	"calls":   (*floodNode).calls,
	computing: (*floodNode).computing,
	"puts":    (*floodNode).puts,
	"gets":    (*floodNode).gets,
	"streams": (*floodNode).streams,
	plainTCP:  (*floodNode).plainTCP,
}

// repeat runs a step in a loop. An error ends the process, after the time in which the end of the measurement would have killed it.
func repeat(workers int, step func() error) {
	for range workers {
		go func() {
			var err error
			for err == nil {
				err = step()
			}
			time.Sleep(time.Second)
			log.Fatal(err)
		}()
	}
}

func flood(size int) func(*floodNode, floodJob) {
	return func(n *floodNode, j floodJob) {
		must(n.Connect(context.Background(), j.Node))
		to, message := actor.NewPID(j.Node, "sink"), make([]byte, size)
		repeat(1, func() error { return n.Send(context.Background(), to, message) })
	}
}

func (n *floodNode) calls(j floodJob) {
	to, request := actor.NewPID(j.Node, "sink"), make([]byte, 200)
	repeat(256, func() error {
		_, err := n.Ask(context.Background(), to, request)
		return err
	})
}

// workers returns the names of the actors that compute.
func workers() []string {
	names := make([]string, workersPerCPU*runtime.GOMAXPROCS(0))
	for i := range names {
		names[i] = fmt.Sprint("worker", i)
	}
	return names
}

// compute takes 10 to 20 ms of CPU time.
func compute(sum uint64) uint64 {
	for k := range uint64(10e6) {
		sum = sum*sum + k
	}
	return sum
}

func (n *floodNode) computing(j floodJob) {
	must(n.Connect(context.Background(), j.Node))
	for _, name := range workers() {
		to, request := actor.NewPID(j.Node, name), make([]byte, 200)
		repeat(1, func() error {
			_, err := n.Ask(context.Background(), to, request)
			return err
		})
	}
}

func (n *floodNode) memory(j floodJob) rma.Ref {
	return must(actors.Ask[rma.Ref](context.Background(), n.Node, actor.NewPID(j.Node, "memory"), []byte{}))
}

func (n *floodNode) puts(j floodJob) {
	ref, block := n.memory(j), make([]byte, floodBlock)
	repeat(32, func() error {
		defer n.sent.Add(floodBlock)
		return n.Put(context.Background(), ref, 0, block)
	})
}

func (n *floodNode) gets(j floodJob) {
	ref := n.memory(j)
	for range 32 {
		block := make([]byte, floodBlock)
		repeat(1, func() error {
			defer n.received.Add(floodBlock)
			return n.Get(context.Background(), ref, 0, block)
		})
	}
}

func (n *floodNode) streams(j floodJob) {
	for range 8 {
		write(must(n.Dial(context.Background(), j.Node, "sink")))
	}
}

// plainTCP uses the congestion control that rails choose.
func (n *floodNode) plainTCP(j floodJob) {
	addresses := must(actors.Ask[[]byte](context.Background(), n.Node, actor.NewPID(j.Node, "addresses"), []byte{}))
	for address := range strings.FieldsSeq(string(addresses)) {
		conn := must(new(net.Dialer).DialContext(context.Background(), "tcp", address))
		var refused error
		err := must(conn.(*net.TCPConn).SyscallConn()).Control(func(fd uintptr) {
			refused = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "cubic")
		})
		try(errors.Join(err, refused))
		write(conn)
	}
}

func write(conn io.Writer) {
	block := make([]byte, floodBlock)
	repeat(1, func() error {
		_, err := conn.Write(block)
		return err
	})
}
