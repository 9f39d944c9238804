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
	blockSize = 256 << 10
	// plainTCP is the load that has a connection of its own on each NIC.
	plainTCP = "tcp"
	// computing is the load that keeps every worker of the peer busy, so that the goroutines of its rails wait long for a CPU.
	computing     = "computing"
	workersPerCPU = 48
)

// loads start goroutines that run until the process ends.
var loads = map[string]func(*node, job){
	"tiny":    flood(8),
	"small":   flood(64),
	"flood":   flood(16 << 10),
	"large":   flood(1 << 20),
	"calls":   (*node).calls,
	computing: (*node).computing,
	"puts":    (*node).puts,
	"gets":    (*node).gets,
	"streams": (*node).streams,
	plainTCP:  (*node).plainTCP,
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

func flood(size int) func(*node, job) {
	return func(n *node, j job) {
		must(n.Connect(context.Background(), j.Node))
		to, message := actor.NewPID(j.Node, "sink"), make([]byte, size)
		repeat(1, func() error { return n.Send(context.Background(), to, message) })
	}
}

func (n *node) calls(j job) {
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

func (n *node) computing(j job) {
	must(n.Connect(context.Background(), j.Node))
	for _, name := range workers() {
		to, request := actor.NewPID(j.Node, name), make([]byte, 200)
		repeat(1, func() error {
			_, err := n.Ask(context.Background(), to, request)
			return err
		})
	}
}

func (n *node) memory(j job) rma.Ref {
	return must(actors.Ask[rma.Ref](context.Background(), n.Node, actor.NewPID(j.Node, "memory"), []byte{}))
}

func (n *node) puts(j job) {
	ref, block := n.memory(j), make([]byte, blockSize)
	repeat(32, func() error {
		defer n.sent.Add(blockSize)
		return n.Put(context.Background(), ref, 0, block)
	})
}

func (n *node) gets(j job) {
	ref := n.memory(j)
	for range 32 {
		block := make([]byte, blockSize)
		repeat(1, func() error {
			defer n.received.Add(blockSize)
			return n.Get(context.Background(), ref, 0, block)
		})
	}
}

func (n *node) streams(j job) {
	for range 8 {
		write(must(n.Dial(context.Background(), j.Node, "sink")))
	}
}

// plainTCP uses the congestion control that rails choose.
func (n *node) plainTCP(j job) {
	addresses := must(actors.Ask[[]byte](context.Background(), n.Node, actor.NewPID(j.Node, "addresses"), []byte{}))
	for address := range strings.FieldsSeq(string(addresses)) {
		conn := must(new(net.Dialer).DialContext(context.Background(), "tcp", address))
		var refused error
		err := must(conn.(*net.TCPConn).SyscallConn()).Control(func(fd uintptr) {
			refused = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "cubic")
		})
		check(errors.Join(err, refused))
		write(conn)
	}
}

func write(conn io.Writer) {
	block := make([]byte, blockSize)
	repeat(1, func() error {
		_, err := conn.Write(block)
		return err
	})
}
