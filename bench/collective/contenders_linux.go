package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"railyard/internal/support/release"
	"railyard/test/lab"
)

// process is a program on a host, which is killed when the benchmark ends.
type process struct {
	*exec.Cmd
	in  io.Writer
	out *bufio.Reader
}

func (s setting) start(host int, program string, args ...string) process {
	p := process{Cmd: exec.Command(program, args...)}
	p.Env, p.Stderr = append(os.Environ(), "RAILYARD_SECRET=the same on every node"), os.Stderr
	p.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p.in, p.out = must(p.StdinPipe()), bufio.NewReader(must(p.StdoutPipe()))
	if s.fabric == nil {
		must(0, p.Start())
	} else {
		must(0, s.fabric.Hosts[host].Do(p.Start))
	}
	return p
}

// finish returns the last line of a process, once that has ended.
func (p process) finish() string {
	lines := strings.Split(strings.TrimSpace(string(must(io.ReadAll(p.out)))), "\n")
	if err := p.Wait(); err != nil {
		must(0, fmt.Errorf("%s: %w", p, err))
	}
	return lines[len(lines)-1]
}

func run(dir, program string, args ...string) {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		must(0, fmt.Errorf("%s: %w\n%s", cmd, err, out))
	}
}

// broadcaster starts a group with the library of a release, or with "" of this tree.
func (s setting) broadcaster(name string, port int) contender {
	root, program := must(release.Root()), filepath.Join(s.dir, "broadcaster"+name)
	source := filepath.Join(root, "bench/collective/broadcaster")
	if name != "" {
		tree := program + "-tree"
		must(0, release.Unpack(root, name, tree))
		must(0, os.CopyFS(filepath.Join(tree, "broadcaster"), os.DirFS(source)))
		source = filepath.Join(tree, "broadcaster")
	}
	run(source, "go", "build", "-trimpath", "-buildvcs=false", "-o", program, ".")
	var nodes []process
	var members []string
	for host := s.hosts - 1; host >= 0; host-- {
		args := []string{fmt.Sprint(s.size), strings.Join(s.rails(host, port), ",")}
		if host == 0 {
			args = append(args, members...)
		}
		nodes = append(nodes, s.start(host, program, args...))
		members = append(members, strings.TrimSpace(must(nodes[len(nodes)-1].out.ReadString('\n'))))
	}
	broadcast := func(count int) (seconds, cpu float64) { // the owner is asked first
		for i := range nodes {
			var took, used float64
			node := nodes[len(nodes)-1-i]
			must(fmt.Fprintln(node.in, count))
			must(fmt.Fscanln(node.out, &took, &used))
			seconds, cpu = seconds+took, cpu+used
		}
		return seconds, cpu
	}
	return contender{cmp.Or(name, "Railyard"), func() (float64, float64) {
		took, before := broadcast(1)
		count := min(max(int(0.5/took), 1), 500)
		took, after := broadcast(count)
		return took, (after - before) / float64(count)
	}}
}

// reducer starts the members of examples/allreduce. Their owner shares the first host.
func (s setting) reducer(port int) contender {
	program := filepath.Join(s.dir, "allreduce")
	run(must(release.Root()), "go", "build", "-trimpath", "-o", program, "./examples/allreduce")
	rails := func(host, port int) []string {
		return strings.Fields("-rail " + strings.Join(s.rails(host, port), " -rail "))
	}
	args := append(rails(0, port+1), "-size", fmt.Sprint(s.size), "-rounds", "2")
	for host := range s.hosts {
		s.start(host, program, append(rails(host, port), "-member")...)
		args = append(args, s.rails(host, port)[0])
	}
	return contender{"Railyard", func() (float64, float64) {
		line := s.start(0, program, args...).finish()
		return must(time.ParseDuration(line[strings.LastIndex(line, " ")+1:])).Seconds(), 0
	}}
}

// agent stands in for ssh. It enters the namespace that the file with the host's address names, under a host name of its own.
const agent = `#!/bin/sh
host=$1
shift
exec nsenter --net="$(cat "$(dirname "$0")/$host")" unshare --uts sh -c "hostname host-${host##*.}; $*"
`

// mpi runs mpi/collective.c on all hosts.
type mpi struct {
	setting
	launch []string // the arguments of mpirun
}

func (s setting) newMPI() mpi {
	run(must(release.Root()), "mpicc", "-O2", "-o", filepath.Join(s.dir, "collective"), "bench/collective/mpi/collective.c")
	must(0, os.WriteFile(filepath.Join(s.dir, "agent"), []byte(agent), 0o700))
	var hosts []string
	for host := range s.hosts {
		hosts = append(hosts, lab.FabricAddress(host, 0))
		namespace := fmt.Sprintf("/proc/%d/ns/net", s.start(host, "cat").Process.Pid)
		must(0, os.WriteFile(filepath.Join(s.dir, hosts[host]), []byte(namespace), 0o600))
	}
	return mpi{s, []string{"--allow-run-as-root", "--timeout", "600", "--bind-to", "none", "--host", strings.Join(hosts, ","),
		"--mca", "plm_rsh_agent", filepath.Join(s.dir, "agent"), "--mca", "mpi_yield_when_idle", "1"}}
}

// algorithms are those of Open MPI's component "tuned" for large data: the operation, the algorithm and the segment size.
var algorithms = map[string][][3]string{
	"broadcast": {{"bcast", "pipeline", "32768"}, {"bcast", "pipeline", "262144"}, {"bcast", "scatter_allgather_ring", "0"}},
	"allreduce": {{"allreduce", "ring", "0"}, {"allreduce", "segmented_ring", "1048576"}, {"allreduce", "rabenseifner", "0"}},
}

func (m mpi) contenders(operation string) []contender {
	with := func(name string, options ...string) contender {
		args := slices.Concat(m.launch, options, []string{filepath.Join(m.dir, "collective"), operation, fmt.Sprint(m.size)})
		return contender{"Open MPI, " + name, func() (float64, float64) {
			return must(strconv.ParseFloat(m.start(0, "mpirun", args...).finish(), 64)), 0
		}}
	}
	all := []contender{with("defaults")}
	for _, a := range algorithms[operation] {
		parameter := "coll_tuned_" + a[0] + "_algorithm"
		all = append(all, with(strings.TrimSuffix(a[1]+" "+a[2], " 0"), "--mca", "coll_tuned_use_dynamic_rules", "1",
			"--mca", parameter, a[1], "--mca", parameter+"_segmentsize", a[2]))
	}
	return all
}
