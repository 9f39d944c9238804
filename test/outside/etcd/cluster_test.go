package etcd

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/rail"
	"railyard/rail/faultproxy"
	"railyard/test/internal/counters"
)

const patience = time.Minute

func start(t *testing.T, args ...string) (*os.Process, *bufio.Scanner) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	var log strings.Builder
	cmd.Stderr = &log
	t.Cleanup(func() {
		cancel()
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", args[0], err, &log)
		}
	})
	_, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	return cmd.Process, bufio.NewScanner(out)
}

// startEtcd returns the client address. Clients wait until it is served.
func startEtcd(t *testing.T) string {
	reserved, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, reserved.Close()) })
	port := reserved.Addr().(*net.TCPAddr).Port
	client, peer := fmt.Sprint("127.77.32.2:", port), fmt.Sprint("http://127.77.32.3:", port)
	start(t, "etcd", "--data-dir", t.TempDir()+"/etcd", "--listen-client-urls", "http://"+client, "--advertise-client-urls", "http://"+client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	return client
}

// planes are two networks; each has a proxy in front of one rail of every member.
type planes [2][]*faultproxy.Proxy

func (p *planes) newRails(t *testing.T) (rails []string) {
	for i := range p {
		proxy, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0"})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, proxy.Close()) })
		behind := strings.Replace(proxy.Addr(), "127.0.0.1", "127.77.32.1", 1)
		proxy.SetTarget(behind)
		p[i], rails = append(p[i], proxy), append(rails, behind+"="+proxy.Addr())
	}
	return rails
}

type grain struct {
	member string
	calls  int
}

// call makes one attempt: a retry would hide a lost message.
func call(c *cluster.Cluster, id int) (g grain, err error) {
	reply, err := c.Request(fmt.Sprint("grain-", id), kind, &emptypb.Empty{}, cluster.WithRetryCount(1))
	if err != nil {
		return g, err
	}
	text, _ := reply.(*wrapperspb.StringValue)
	_, err = fmt.Sscan(text.GetValue(), &g.member, &g.calls)
	return g, err
}

func TestGrainCallsSurviveRailCutsAndAKilledMember(t *testing.T) {
	etcdAddress, network := startEtcd(t), new(planes)
	members := make(map[string]*os.Process)
	for i := range 3 {
		process, out := start(t, append([]string{os.Args[0], "member", etcdAddress}, network.newRails(t)...)...)
		require.True(t, out.Scan(), "a member did not join")
		members[network[0][i].Addr()] = process
	}
	c, node := join(etcdAddress, network.newRails(t), new(counters.App))
	grains, answered, killed := make([]grain, 60), 0, ""
	place := func(id int) {
		require.Eventually(t, func() bool {
			g, err := call(c, id)
			grains[id] = g
			return err == nil
		}, patience, time.Millisecond)
	}
	for id := range grains {
		place(id)
	}
	// callUntil requires that every call to a live member is executed exactly once, and answered.
	callUntil := func(what string, done func() bool) {
		for deadline, last := time.Now().Add(patience), false; !last; {
			require.True(t, time.Now().Before(deadline), what)
			last = done()
			for id, before := range grains {
				if before.member == killed {
					continue
				}
				after, err := call(c, id)
				require.NoError(t, err, what)
				require.Equal(t, grain{before.member, before.calls + 1}, after, what)
				grains[id] = after
				answered++
			}
		}
	}
	railsUp := func(want int) func() bool {
		return func() bool {
			up := 0
			for _, e := range node.Snapshot().Endpoints {
				for _, r := range e.Rails {
					if r.Working() || r.State == rail.Suspect {
						up++
					}
				}
			}
			return up == want
		}
	}
	for plane, fault := range []faultproxy.Fault{faultproxy.BlackHole, faultproxy.Reset} {
		callUntil("two rails to each member", railsUp(2*len(members)))
		for _, proxy := range network[plane] {
			proxy.Cut(fault)
		}
		callUntil("one rail to each member", railsUp(len(members)))
		for _, proxy := range network[plane] {
			proxy.Heal()
		}
	}
	killed = grains[0].member
	require.NoError(t, members[killed].Kill())
	callUntil("etcd drops the killed member", func() bool { return c.MemberList.Length() == len(members) })
	moved := 0
	for id, g := range grains {
		if g.member == killed {
			place(id)
			require.NotEqual(t, killed, grains[id].member)
			moved++
		}
	}
	t.Logf("%d calls to live members, all answered exactly once; %d rails lost; %d grains moved", answered, node.Snapshot().Totals.Retired, moved)
}

func TestGrainsThatCallEachOtherSurviveARollingRestart(t *testing.T) {
	etcdAddress, network, store := startEtcd(t), new(planes), t.TempDir()
	t.Setenv("TEST_STORE", store)
	var rails [3][]string
	var members [3]*process
	for i := range members {
		rails[i] = network.newRails(t)
		members[i] = startMember(t, os.Args[0], etcdAddress, rails[i])
	}
	for i, leaver := range members {
		caller := members[(i+1)%len(members)]
		fmt.Fprintln(caller.in, "load")
		time.Sleep(time.Second)
		require.NoError(t, leaver.in.Close())
		require.NoError(t, leaver.cmd.Wait())
		members[i] = startMember(t, os.Args[0], etcdAddress, rails[i])
		time.Sleep(time.Second)
		fmt.Fprintln(caller.in, "unload")
		require.True(t, caller.out.Scan())
		require.Equal(t, "<nil>", caller.out.Text())
	}
	overlaps, err := counters.TakeOverlaps(store)
	require.NoError(t, err)
	require.Zero(t, overlaps)
}
