// Overload measures a central node with many peers, on real sockets: its answers over the offered load, and its recovery from a trouble.
//
//	go run -C bench ./overload --peers 100,1000,3000 --svg overload.svg
//	go run -C bench ./overload --trigger pause,restart,burst,switch,kill
//
// The center is one process with one CPU. Its peers are spread over several processes, which share the other CPUs. Each peer has one
// request open at most, and begins them at random times. A call costs the center --work, so that it saturates before its peers do.
//
// The loads are calls of 200 bytes and puts of 4 KiB to the center, messages that it publishes, and its own calls to each peer (fanout).
// It runs in a network namespace of its own, and needs root or user namespaces, iproute2 and nftables.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
)

var (
	peerCounts = flag.String("peers", "1000", "numbers of peers")
	processes  = flag.Int("processes", 4, "the processes that hold the peers")
	loadNames  = flag.String("load", "calls", "calls, puts, publish or fanout")
	contenders = flag.String("contender", "rails,grpc", "rails and grpc; the latter runs only calls and puts")
	triggers   = flag.String("trigger", "", "pause, restart, burst, switch or kill, instead of a curve")
	factors    = flag.String("offer", "", "offered loads over the capacity (default 0.1,0.25,0.5,0.75,1,1.5,2,3, or 0.5 with a trigger)")
	capacity   = flag.Float64("capacity", 0, "operations a second; by default it is measured with 64 peers")
	work       = flag.Duration("work", 200*time.Microsecond, "the center's CPU time for each call")
	period     = flag.Duration("time", 3*time.Second, "the length of a measurement")
	centerBin  = flag.String("center", os.Args[0], "this program, built from another release, for the center")
	peersBin   = flag.String("others", os.Args[0], "the same for its peers")
	picture    = flag.String("svg", "", "a file for the plot of the curves")
	role       = flag.String("role", "", "internal: the part that this process plays")
)

func main() {
	flag.Parse()
	var err error
	switch *role {
	case "":
		err = isolate()
	case "coordinator":
		err = coordinate()
	default:
		err = play()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "overload:", err)
		os.Exit(1)
	}
}

// isolate runs the coordinator in a new network namespace.
func isolate() error {
	cmd := exec.Command(os.Args[0], append([]string{"--role", "coordinator"}, os.Args[1:]...)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
	}
	return cmd.Run()
}

func run(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}

func numbers(list string) (values []float64, _ error) {
	for field := range strings.SplitSeq(list, ",") {
		v, err := strconv.ParseFloat(field, 64)
		if err != nil || v <= 0 {
			return nil, fmt.Errorf("%q is not a positive number", field)
		}
		values = append(values, v)
	}
	return values, nil
}
