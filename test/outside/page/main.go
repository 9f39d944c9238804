package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"strconv"
	"syscall"
	"time"

	"railyard/admin"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

// options are the flags.
type options struct {
	peers, rails int
	token        string
	real         bool
	actors       int
	members      int
	cluster      bool
	store        bool

	node, admin, calls, seed string
	name, missing            string
	client, slow             bool
}

func main() {
	nodeproc.Serve(startPeers)
	var o options
	flag.IntVar(&o.peers, "peers", 200, "peers of the node")
	flag.IntVar(&o.rails, "rails", 5, "rails to each")
	flag.StringVar(&o.token, "token", "", "token that the page requires")
	flag.BoolVar(&o.real, "real", false, "run a real node, with its peers in a second process")
	flag.IntVar(&o.actors, "actors", 0, "with --real: actors that the peers call; one more is stuck")
	flag.IntVar(&o.members, "members", 0, "without --real: members of the node's cluster, none or at least two")
	flag.BoolVar(&o.cluster, "cluster", false, "run a real cluster; at the first line of input a member joins, and at the second it dies")
	flag.BoolVar(&o.store, "store", false, "run a member with failing durable work; at the first line of input its store fails")
	flag.StringVar(&o.node, "node", "", "run one real node with rails at these comma-separated addresses")
	flag.StringVar(&o.admin, "admin", "", "with --node: the address of its page")
	flag.StringVar(&o.calls, "calls", "", "with --node: the address of a node that it keeps calling")
	flag.StringVar(&o.missing, "missing", "", "with --calls: also call an actor that does not exist, by \"ask\" or by \"future\"")
	flag.StringVar(&o.name, "name", "", "with --node: its name")
	flag.BoolVar(&o.slow, "slow", false, "with --node: its snapshots take as long as on a busy host")
	flag.StringVar(&o.seed, "seed", "", "with --node: the address of a member whose cluster it joins")
	flag.BoolVar(&o.client, "client", false, "with --seed: run no grains, and keep calling them")
	flag.Parse()
	do := serveSynthetic
	if o.real {
		do = serveReal
	}
	if o.cluster {
		do = serveCluster
	}
	if o.store {
		do = serveStore
	}
	if o.node != "" {
		do = serveNode
	}
	if err := do(o); err != nil {
		fmt.Fprintln(os.Stderr, "page:", err)
		os.Exit(1)
	}
}

// serveSynthetic serves the page with synthetic figures.
func serveSynthetic(o options) error {
	m := synthetic{peers: o.peers, rails: o.rails, members: o.members, began: time.Now()}
	events := rail.NewEvents()
	defer events.Close()
	page, err := admin.Start(admin.Config{Address: "127.0.0.1:0", Token: o.token, Look: m.snapshot, Events: events})
	if err != nil {
		return err
	}
	m.publishEvents(events)
	fmt.Println(page.URL())
	reportCPUTime(os.Stdin, os.Stdout)
	return page.Close()
}

// reportCPUTime prints this process's CPU time in seconds for each line of input, until the input ends.
func reportCPUTime(in io.Reader, out io.Writer) {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		fmt.Fprintln(out, strconv.FormatFloat(cpuTime().Seconds(), 'f', 6, 64))
	}
}

// cpuTime returns this process's user and system time, at a finer resolution than /proc has.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err) // only invalid arguments fail
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
