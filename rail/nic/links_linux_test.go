package nic

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/rail/paths"
)

var recordTo = flag.String("record", "", "ask the kernel, which must have testdata/site.sh, and write its answers to this file")

// linkCases are the interfaces of testdata/site.sh. flow is the local and the peer's address. change is run before a case is recorded.
var linkCases = []struct{ name, nic, flow, change, want string }{
	{name: "physical NIC", nic: "e13"},
	{name: "absent NIC", nic: "e99"},
	{name: "bond", nic: "lag0", want: "ports=e0,e1 lower=e0,e1 base=lag0"},
	{name: "bond with a backup", nic: "lag1", want: "ports=e2,e3 lower=e2 idle=e3 base=lag1"},
	{name: "bond without link monitoring", nic: "lag2", want: "ports=e4,e5 needed=e4,e5 lower=e4,e5 base=lag2"},
	{name: "VLAN", nic: "e6.10", want: "ports=e6 needed=e6 lower=e6 base=e6"},
	{name: "VLAN in a VLAN", nic: "e6.10.20", want: "ports=e6 needed=e6 lower=e6,e6.10 base=e6"},
	{name: "macvlan", nic: "mv0", want: "ports=e6 needed=e6 lower=e6 base=e6"},
	{name: "ipvlan", nic: "iv0", want: "ports=e7 needed=e7 lower=e7 base=e7"},
	{name: "macvlan of another namespace", nic: "mv9", want: "ports=if99 needed=if99 lower=if99 base=if99"},
	{name: "bridge with guests on a VLAN on a bond", nic: "br0", want: "ports=e0,e1 lower=e0,e1,lag0,lag0.10 base=lag0"},
	{name: "veth into that bridge", nic: "patch0", want: "ports=e0,e1 lower=br0,e0,e1,lag0,lag0.10 base=lag0"},
	{name: "bridge that has not learned the peer", nic: "br1", flow: "10.0.10.1 10.0.10.3",
		want: "ports=e10,e11 needed=e10,e11 lower=e10,e11 base=br1"},
	{name: "bridge that has learned the peer", nic: "br1", flow: "10.0.10.1 10.0.10.2", want: "ports=e11 needed=e11 lower=e11 base=e11"},
	{name: "bridge that has learned the router", nic: "br1", flow: "10.0.10.1 10.0.99.2", want: "ports=e11 needed=e11 lower=e11 base=e11"},
	{name: "VLAN on that bridge", nic: "br1.30", flow: "10.0.30.1 10.0.30.2", want: "ports=e10 needed=e10 lower=br1,e10 base=e10"},
	{name: "NIC in a VRF", nic: "e12", flow: "10.0.12.1 10.0.12.2"},
	{name: "address on a VRF", nic: "red", flow: "10.255.2.1 10.255.2.2", want: "ports=e12 needed=e12 lower=e12 base=e12 routed"},
	{name: "dummy in a VRF", nic: "anchor1", flow: "10.255.3.1 10.255.2.2", want: "ports=e12 needed=e12 lower=e12 base=e12 routed"},
	{name: "dummy", nic: "anchor0", flow: "10.255.1.1 10.255.1.2", want: "ports=e14 needed=e14 lower=e14 base=e14 routed"},
	{name: "lo with ECMP", nic: "lo", flow: "10.255.0.1 10.255.0.2", want: "ports=e13,e14 needed=e13,e14 lower=e13,e14 base=lo routed"},
	{name: "VXLAN bound to a NIC", nic: "vx0", want: "ports=e13 needed=e13 lower=e13 base=e13"},
	{name: "routed VXLAN", nic: "vx1", want: "ports=e14 needed=e14 lower=e14 base=e14"},
	{name: "VXLAN over IPv6", nic: "vx7", want: "ports=e14 needed=e14 lower=e14 base=e14"},
	{name: "VXLAN with an entry for the peer", nic: "vx2", flow: "10.1.2.1 10.1.2.2", want: "ports=e14 needed=e14 lower=e14 base=e14"},
	{name: "VXLAN without one", nic: "vx2", flow: "10.1.2.1 10.1.2.3", want: "ports=vx2 needed=vx2 unknown=vx2 base=vx2"},
	{name: "VXLAN in a VRF", nic: "vx3", want: "ports=e12 needed=e12 lower=e12 base=e12"},
	{name: "VXLAN that receives on another NIC", nic: "vx4", want: "ports=e13,e14 needed=e13,e14 lower=e13,e14 base=vx4"},
	{name: "externally controlled VXLAN", nic: "vx5", want: "ports=vx5 needed=vx5 unknown=vx5 base=vx5"},
	{name: "VXLAN routed over itself", nic: "vx6", want: "ports=vx6 needed=vx6 unknown=vx6 lower=vx6 base=vx6"},
	{name: "Geneve", nic: "gnv0", want: "ports=e13 needed=e13 lower=e13 base=e13"},
	{name: "GRE between loopbacks", nic: "gre1", want: "ports=e13,e14 needed=e13,e14 lower=e13,e14 base=gre1"},
	{name: "GRE over a bridge", nic: "gretap1", want: "ports=e0,e1 lower=br0,e0,e1,lag0,lag0.10 base=lag0"},
	{name: "IPIP in VXLAN", nic: "ipip1", want: "ports=e14 needed=e14 lower=e14,vx1 base=e14"},
	{name: "WireGuard", nic: "wg0", want: "ports=wg0 needed=wg0 unknown=wg0 base=wg0"},
	{name: "VXLAN over WireGuard", nic: "vx8", want: "ports=wg0 needed=wg0 unknown=wg0 lower=wg0 base=wg0"},
	{name: "TUN", nic: "tun0", want: "ports=tun0 needed=tun0 unknown=tun0 base=tun0"},
	{name: "bond with a member unplugged", nic: "lag0", change: "ip -n far link set f0 down",
		want: "ports=e1 needed=e1 lower=e1 idle=e0 base=e1"},
	{name: "bond after a failover", nic: "lag1", change: "ip -n far link set f2 down && sleep 2 && ip -n far link set f2 up",
		want: "ports=e2,e3 lower=e3 idle=e2 base=lag1"},
}

func format(l paths.Link) string {
	var words []string
	for i, list := range [][]string{l.Ports, l.Needed, l.Unknown, l.Lower, l.Idle, {l.Base}} {
		if text := strings.Join(list, ","); text != "" {
			words = append(words, []string{"ports", "needed", "unknown", "lower", "idle", "base"}[i]+"="+text)
		}
	}
	if l.Routed {
		words = append(words, "routed")
	}
	return strings.Join(words, " ")
}

// recording holds a kernel's answers, by case and request.
type recording struct {
	Kernel  string
	Answers map[string]map[string]answer
}

type answer struct {
	Replies [][]byte      `json:",omitempty"`
	Errno   syscall.Errno `json:",omitempty"`
}

func key(kind, flags uint16, payload []byte) string {
	return fmt.Sprintf("%d %x %x", kind, flags, payload)
}

func (r *recording) replay(t *testing.T, name string) exchange {
	return func(kind, flags uint16, payload []byte) ([][]byte, error) {
		a, ok := r.Answers[name][key(kind, flags, payload)]
		require.True(t, ok, "%s sends a request that is not recorded: run testdata/record", name)
		if a.Errno != 0 {
			return nil, a.Errno
		}
		return a.Replies, nil
	}
}

func (r *recording) record(t *testing.T, name string) exchange {
	ask, done := dialKernel()
	t.Cleanup(done)
	r.Answers[name] = make(map[string]answer)
	return func(kind, flags uint16, payload []byte) ([][]byte, error) {
		replies, err := ask(kind, flags, payload)
		a := answer{Replies: replies}
		require.True(t, err == nil || errors.As(err, &a.Errno), err)
		r.Answers[name][key(kind, flags, payload)] = a
		return replies, err
	}
}

func (r *recording) load(t *testing.T) {
	file, err := os.Open("testdata/netlink.json.gz")
	require.NoError(t, err)
	defer file.Close()
	text, err := gzip.NewReader(file)
	require.NoError(t, err)
	require.NoError(t, json.NewDecoder(text).Decode(r))
}

func (r *recording) save(t *testing.T) {
	var system unix.Utsname
	require.NoError(t, unix.Uname(&system))
	r.Kernel = unix.ByteSliceToString(system.Release[:])
	file, err := os.Create(*recordTo)
	require.NoError(t, err)
	text := gzip.NewWriter(file)
	require.NoError(t, errors.Join(json.NewEncoder(text).Encode(r), text.Close(), file.Close()))
}

func TestLinks(t *testing.T) {
	r := &recording{Answers: make(map[string]map[string]answer)}
	source := r.record
	if *recordTo != "" {
		defer r.save(t)
	} else {
		r.load(t)
		source = r.replay
	}
	for _, c := range linkCases {
		if *recordTo != "" && c.change != "" {
			require.NoError(t, exec.Command("sh", "-c", c.change+" && sleep 2").Run())
		}
		h := &paths.Host{Addresses: []paths.Address{{NIC: c.nic}}}
		if from, to, ok := strings.Cut(c.flow, " "); ok {
			h.Addresses[0].Bound = net.JoinHostPort(from, "1")
			h.Routes = map[paths.Pair]paths.Route{{Local: h.Addresses[0].Bound, Remote: net.JoinHostPort(to, "1")}: {}}
		}
		assert.Equal(t, c.want, format(linksOf(walkerOver(source(t, c.name)), h, h.Interfaces())[c.nic]), "%s on Linux %s", c.name, r.Kernel)
	}
}

func TestLinksAreUnknownWithoutNetlink(t *testing.T) {
	refuse := func(uint16, uint16, []byte) ([][]byte, error) { return nil, unix.EMFILE }
	require.Equal(t, []string{"e0"}, linksOf(walkerOver(refuse), &paths.Host{}, []string{"e0"})["e0"].Unknown)
}

func walkerOver(ask exchange) walker { return walker{newTables(ask), func(netip.Addr) {}} }
