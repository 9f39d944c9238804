package hosts

import (
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// host is a network namespace, and the node that runs in it, if any.
type host struct {
	*lab.Namespace
	t    *testing.T
	node *nodeproc.Process
}

// systemPath has ip and the other system tools, which an ordinary user's PATH may lack.
const systemPath = "/usr/sbin:/sbin:/usr/bin:/bin"

func newHost(t *testing.T) *host {
	testenv.SkipBelow(t, testenv.Release) // before each merge, .ci/run lab selects it
	if rootless != nil {
		t.Skip(rootless)
	}
	if exec.Command("/bin/bash", "-c", "PATH=$PATH:"+systemPath+"; type ip").Run() != nil {
		t.Skip("ip of iproute2 is missing")
	}
	n, err := lab.NewNamespace()
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Close()) })
	for _, setting := range []string{"ipv6/conf/default/accept_dad", "ipv4/conf/all/rp_filter", "ipv4/conf/default/rp_filter"} {
		require.NoError(t, n.Sysctl(setting, "0"))
	}
	h := &host{Namespace: n, t: t}
	h.sh("ip link set lo up")
	return h
}

// cable connects two hosts. Both NICs are down.
func cable(a *host, aNIC string, b *host, bNIC string) {
	require.NoError(a.t, a.Connect(aNIC, b.Namespace, bNIC))
	const shape = "tc qdisc add dev %s root tbf rate 50mbit burst 64kb latency 50ms"
	a.sh(shape, aNIC)
	b.sh(shape, bNIC)
}

// plug connects a NIC of each host to a new switch.
func plug(nic string, hosts ...*host) {
	s := newHost(hosts[0].t)
	s.sh("ip link add br0 up type bridge")
	for i, h := range hosts {
		cable(h, nic, s, fmt.Sprint("p", i))
		s.sh("ip link set p%d up master br0", i)
	}
}

// output collects what a process prints, and may be read meanwhile.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func (h *host) startScript(script string) (*lab.Process, *output) {
	out := new(output)
	script = "PATH=$PATH:" + systemPath + "\n" + script
	p, err := h.Start(lab.Command{Path: "/bin/bash", Args: []string{"-euc", script}, Stdout: out, Stderr: out})
	require.NoError(h.t, err)
	return p, out
}

// sh runs a script that must succeed.
func (h *host) sh(format string, args ...any) {
	h.t.Helper()
	script := fmt.Sprintf(format, args...)
	p, out := h.startScript(script)
	require.NoError(h.t, p.Wait(), "%s\n%s", script, out)
}

// up enables NICs, and gives each the address unless that is empty.
func (h *host) up(address string, nics ...string) {
	for _, nic := range nics {
		if h.sh("ip link set %s up", nic); address != "" {
			h.sh("ip address add %s dev %s", address, nic)
		}
	}
}

// start runs a node on rails that are separated by spaces.
func (h *host) start(rails string) {
	h.t.Helper()
	p, err := nodeproc.Start(h.t.Context(), strings.Fields(rails), nodeproc.Options{Within: h.Do, Stderr: h.t.Output()})
	require.NoError(h.t, err)
	h.t.Cleanup(p.Kill)
	h.node = p
}

// ask returns the name of the node that answers a request.
func (h *host) ask(address string, size int) string {
	h.t.Helper()
	name, err := askCommand.Call(h.t.Context(), h.node, request{To: address, Bytes: size})
	require.NoError(h.t, err)
	return name
}

func (h *host) state() state {
	s, err := stateCommand.Call(h.t.Context(), h.node, nodeproc.None{})
	require.NoError(h.t, err)
	return s
}

func (h *host) await(what string, holds func() bool) {
	h.t.Helper()
	for began := time.Now(); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > patience && h.node != nil {
			h.t.Fatalf("timed out waiting for %s: %+v", what, h.state())
		}
		require.Less(h.t, time.Since(began), 2*patience, what)
	}
}

// awaitRails waits until the node has exactly n rails, all of them up.
func (h *host) awaitRails(n int) {
	h.t.Helper()
	h.await(fmt.Sprint(n, " rails"), func() bool {
		rails, up := h.state().Rails, 0
		for _, r := range rails {
			if r.State == rail.Up {
				up++
			}
		}
		return up == n && len(rails) == n
	})
}

// sent returns the kernel's count of the bytes that each NIC has sent.
func (h *host) sent() map[string]uint64 {
	links, err := h.Netlink().LinkList()
	require.NoError(h.t, err)
	counts := make(map[string]uint64)
	for _, l := range links {
		counts[l.Attrs().Name] = l.Attrs().Statistics.TxBytes
	}
	return counts
}

// bulk is above what heartbeats and probes put on a NIC during a transfer. A standby beside a slow rail gets 500 KiB of probes.
const bulk = 700 << 10

// carriers returns the physical NICs, which are named ethN, that send more than some bytes while f runs.
func (h *host) carriers(some uint64, f func()) (list []string) {
	before := h.sent()
	f()
	for name, n := range h.sent() {
		if strings.HasPrefix(name, "eth") && n-before[name] > some {
			list = append(list, name)
		}
	}
	return list
}

// carriersTo returns the NICs that carry a large request.
func (h *host) carriersTo(address string) []string {
	return h.carriers(bulk, func() { h.ask(address, 5*bulk) })
}

// greeted reports whether a plain TCP connection gets a node's greeting.
func (h *host) greeted(address string) bool {
	return h.Do(func() error {
		c, err := net.DialTimeout("tcp", address, patience)
		if err != nil {
			return err
		}
		defer c.Close()
		if err = c.SetDeadline(time.Now().Add(patience)); err == nil {
			_, err = c.Read(make([]byte, 1))
		}
		return err
	}) == nil
}
