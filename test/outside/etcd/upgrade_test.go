package etcd

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/release"
)

const lastRelease = "v0.13.0"

const disthashLookup = `package etcd

import (
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"

	"railyard/actors"
)

func newLookup(*actors.Node) cluster.IdentityLookup { return disthash.New() }
`

// buildEarlier returns this package's member program, built with the last release and disthash.
func buildEarlier(t *testing.T) string {
	tree := t.TempDir()
	dir := filepath.Join(tree, "test", "outside", "etcd")
	run := func(in string, args ...string) {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = in
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	require.NoError(t, release.Unpack("../../..", lastRelease, tree))
	run(".", "cp", "member_test.go", dir)
	run(".", "cp", "-r", "../../internal/counters", filepath.Join(tree, "test", "internal"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "lookup_test.go"), []byte(disthashLookup), 0o600))
	run(dir, "go", "test", "-c", "-trimpath", "-vet=off", "-o", "member", "member_test.go", "lookup_test.go")
	return filepath.Join(dir, "member")
}

// process is a member that calls grains on request.
type process struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Scanner
}

func startMember(t *testing.T, program, etcdAddress string, rails []string) *process {
	p := &process{cmd: exec.CommandContext(t.Context(), program, append([]string{"member", etcdAddress}, rails...)...)}
	p.cmd.Stderr = os.Stderr
	var err error
	p.in, err = p.cmd.StdinPipe()
	require.NoError(t, err)
	out, err := p.cmd.StdoutPipe()
	require.NoError(t, err)
	p.out = bufio.NewScanner(out)
	require.NoError(t, p.cmd.Start())
	t.Cleanup(func() { _ = p.cmd.Wait() }) // the end of the test kills it
	require.True(t, p.out.Scan(), "a member did not join")
	return p
}

func (p *process) call(t *testing.T, id int) (g grain) {
	fmt.Fprint(p.in, id, "-grain\n")
	assert.True(t, p.out.Scan(), "a member has ended")
	_, err := fmt.Sscanf(p.out.Text(), "%s %d <nil>", &g.member, &g.calls)
	assert.NoError(t, err, p.out.Text())
	return g
}

func TestUpgradeToLookupMemberByMember(t *testing.T) {
	const count = 40
	earlier, etcdAddress, network := buildEarlier(t), startEtcd(t), new(planes)
	var rails [3][]string
	var members [3]*process
	for i := range members {
		rails[i] = network.newRails(t)
		members[i] = startMember(t, earlier, etcdAddress, rails[i])
	}
	for upgraded := range members {
		var stop atomic.Bool
		var calls atomic.Int64
		var load sync.WaitGroup
		for i, p := range members {
			load.Go(func() {
				for id := 0; i != upgraded && !stop.Load() && !t.Failed(); id++ {
					p.call(t, id%count)
					calls.Add(1)
					time.Sleep(time.Millisecond)
				}
			})
		}
		time.Sleep(time.Second)
		assert.NoError(t, members[upgraded].in.Close())
		assert.NoError(t, members[upgraded].cmd.Wait())
		members[upgraded] = startMember(t, os.Args[0], etcdAddress, rails[upgraded])
		time.Sleep(time.Second)
		stop.Store(true)
		load.Wait()

		homes, twice := make(map[string]bool), 0
		for id := range count {
			first := members[0].call(t, id)
			homes[first.member] = true
			second, third := members[1].call(t, id), members[2].call(t, id)
			if second != (grain{first.member, first.calls + 1}) || third != (grain{first.member, first.calls + 2}) {
				twice++
			}
		}
		require.Len(t, homes, len(members))
		t.Logf("%d of 3 members upgraded: %d calls meanwhile; %d grains run twice", upgraded+1, calls.Load(), twice)
		if upgraded == len(members)-1 { // until then, a member with disthash may keep a second activation
			require.Zero(t, twice)
		}
	}
}
