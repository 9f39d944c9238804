// Command collective times a group's broadcast and the all-reduce of examples/allreduce, beside Open MPI and an earlier release.
//
//	go run -C bench ./collective                                  4 hosts with four links of 10 Mbit/s, 8 MiB
//	go run -C bench ./collective -hosts 8 -mbit 100 -mpi=false -baseline v0.13.0
//	go run -C bench ./collective -hosts 9 -mbit 0 -size 67108864 -baseline v0.13.0    over loopback, with the CPU time
//
// The hosts are network namespaces, which takes root. A switch joins the NICs of each number, and each NIC is shaped in both directions.
// One host broadcasts to the others, and all take part in the all-reduce. The contenders take turns, each after one operation that does not
// count, and a row shows the median. The ideal is the payload over one host's links; TCP's headers alone cost 4 % of that.
//
// Open MPI is Debian's (openmpi-bin, libopenmpi-dev). It runs with its defaults, and with each algorithm that suits large data. Its
// processes yield while they wait, since they share the CPUs.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	"railyard/test/lab"
)

// setting is the network and the size of one run.
type setting struct {
	hosts, nics, mbit, size int
	fabric                  *lab.Fabric // nil over loopback
	dir                     string      // has the programs
}

// contender measures one operation: its seconds, and the CPU seconds of all processes if those are known.
type contender struct {
	name    string
	measure func() (seconds, cpu float64)
}

func main() {
	var s setting
	flag.IntVar(&s.hosts, "hosts", 4, "the number of hosts")
	flag.IntVar(&s.nics, "nics", 4, "the NICs of each")
	flag.IntVar(&s.mbit, "mbit", 10, "the Mbit/s of each NIC; 0 runs only the broadcast, over loopback")
	flag.IntVar(&s.size, "size", 8<<20, "the bytes to broadcast, and those of each vector")
	rounds := flag.Int("rounds", 3, "the measurements of each contender")
	baseline := flag.String("baseline", "", "also broadcast with this release")
	mpi := flag.Bool("mpi", true, "also run Open MPI, and the all-reduce")
	flag.Parse()
	if flag.NArg() > 0 || s.hosts < 2 || s.hosts > 200 || s.nics < 1 || s.nics > lab.MaxRails || s.mbit < 0 || s.size < 4 || *rounds < 1 {
		log.Fatal("collective: it takes 2 to 200 hosts, 1 to 16 NICs, at least 4 bytes and one round, and only flags")
	}
	if s.mbit > 0 {
		must(0, lab.Enter())
		s.fabric = must(lab.NewFabric(s.hosts, s.nics, uint64(s.mbit)*1e6/8))
	}
	s.dir = must(os.MkdirTemp("", "collective"))
	defer os.RemoveAll(s.dir)
	broadcasts := []contender{s.broadcaster("", 7400)}
	if *baseline != "" {
		broadcasts = append(broadcasts, s.broadcaster(*baseline, 7500))
	}
	if !*mpi || s.fabric == nil {
		s.compare("broadcast", 1, *rounds, broadcasts)
		return
	}
	m := s.newMPI()
	s.compare("broadcast", 1, *rounds, append(broadcasts, m.contenders("broadcast")...))
	reducers := append([]contender{s.reducer(7600)}, m.contenders("allreduce")...)
	s.compare("all-reduce", 2*float64(s.hosts-1)/float64(s.hosts), *rounds, reducers)
}

// compare prints a row for each contender. The ideal operation moves so many times the size over each host's links.
func (s setting) compare(operation string, sizes float64, rounds int, contenders []contender) {
	seconds, cpu := make([][]float64, len(contenders)), make([][]float64, len(contenders))
	for range rounds {
		for i, c := range contenders {
			took, used := c.measure()
			seconds[i], cpu[i] = append(seconds[i], took), append(cpu[i], used)
		}
	}
	for i, c := range contenders {
		row := fmt.Sprintf("%-10s %-42s %8.4f s", operation, c.name, median(seconds[i]))
		if s.fabric != nil {
			row += fmt.Sprintf("  %.2f of the ideal", sizes*float64(s.size)*8/float64(s.nics*s.mbit)/1e6/median(seconds[i]))
		}
		if used := median(cpu[i]); used > 0 {
			row += fmt.Sprintf("  %.4f s of CPU", used)
		}
		fmt.Println(row)
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// rails returns the addresses of a host's node.
func (s setting) rails(host, port int) (addresses []string) {
	if s.fabric == nil {
		return strings.Fields("127.0.0.1:0 127.0.0.1:0")
	}
	for nic := range s.nics {
		addresses = append(addresses, fmt.Sprint(lab.FabricAddress(host, nic), ":", port))
	}
	return addresses
}

// must ends the benchmark at an error. Its processes end with it.
func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal("collective: ", err)
	}
	return value
}
