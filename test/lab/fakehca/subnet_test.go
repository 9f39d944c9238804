//go:build fakehca

package fakehca

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rail"
)

func shell(t *testing.T, format string, args ...any) {
	t.Helper()
	out, err := exec.Command("sh", "-ec", fmt.Sprintf(format, args...)).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// network is two hosts on one switch. One has the even devices and the other the odd ones, and device N has the NIC portN. Each host has
// a routing table, which prefers its first NIC as Linux does.
type network struct {
	ports [2]int
	// planes gives each port of a host another subnet. IP packets pass between the subnets.
	planes bool
	// weakARP is Linux's default. filter sets rp_filter to 1 on a host, which in one subnet needs weakARP.
	weakARP bool
	filter  [2]bool
}

// oneSubnet is the manual's recipe of that name.
var oneSubnet = network{ports: [2]int{2, 2}}

func (n network) devices(side int) (list []device) {
	for i := range n.ports[side] {
		list = append(list, device(2*i+side))
	}
	return list
}

func (n network) allDevices() []device { return append(n.devices(0), n.devices(1)...) }

func (n network) address(d device) string {
	return fmt.Sprintf("10.78.%d.1%d", bit(n.planes)*int(d/2), d)
}

func bit(set bool) int {
	if set {
		return 1
	}
	return 0
}

func (n network) build(t *testing.T) {
	shell(t, `ip netns add switch; ip -n switch link add switch up type bridge
		ip rule add pref 100 lookup local; ip rule del pref 0; echo 0 >/proc/sys/net/ipv4/conf/all/rp_filter`)
	t.Cleanup(func() { shell(t, "ip netns del switch; ip rule add pref 0 lookup local; ip rule del pref 100") })
	for _, d := range n.allDevices() {
		shell(t, `n=%d table=20%d ip=%s filter=%d strict=%d
			ip link add port$n up type veth peer name cable$n netns switch
			ip -n switch link set cable$n up master switch
			cd /proc/sys/net/ipv4/conf/port$n
			echo 1 >accept_local; echo $filter >rp_filter; echo $strict >arp_ignore; echo $((2 * strict)) >arp_announce
			ip address add $ip/24 dev port$n noprefixroute
			ip route add ${ip%%.*}.0/24 dev port$n table $table metric $n
			[ $n -gt 1 ] || ip route add 10.78.0.0/16 dev port$n table $table
			ip rule add pref 1$n from $ip iif lo lookup $table`, d, d%2, n.address(d), bit(n.filter[d%2]), bit(!n.weakARP))
		t.Cleanup(func() { shell(t, "ip link del port%[1]d; ip rule del pref 1%[1]d", d) })
		d.setGID(t, n.address(d))
	}
	shell(t, `for i in $(seq 100); do
		{ ip -br link show type veth; ip -n switch -br link show type veth; } | grep -qv ' UP ' || exit 0; sleep 0.05; done; exit 1`)
}

// setGID replaces a device's address until the test ends.
func (d device) setGID(t *testing.T, ip string) {
	file := "/sys/class/infiniband/" + d.name() + "/ports/1/gids/0"
	before, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte(netip.AddrFrom16(netip.MustParseAddr(ip).As16()).StringExpanded()), 0))
	t.Cleanup(func() { require.NoError(t, os.WriteFile(file, before, 0)) })
}

// connect starts a node on each host, and gives the first all addresses of the second.
func (n network) connect(t *testing.T, cfg actors.Config) *pair {
	var near, far []rail.Binding
	var addresses []string
	for _, d := range n.devices(0) {
		near = append(near, d.rail())
	}
	for _, d := range n.devices(1) {
		far = append(far, d.rail(rail.WiredAt(7400)))
		addresses = append(addresses, n.address(d)+":7400")
	}
	p := &pair{t: t, a: start(t, cfg, near...), b: start(t, cfg, far...)}
	var err error
	p.Endpoint, err = p.a.Connect(deadline(t), strings.Join(addresses, ","))
	require.NoError(t, err)
	t.Cleanup(func() {
		for _, r := range p.Rails() {
			if t.Failed() {
				t.Log(r.Local, r.Remote, r.State, r.Restarts, r.BytesOut, r.BytesIn, r.Reason)
			}
		}
	})
	return p
}

func TestSetupInOneSubnetSurvivesEachCable(t *testing.T) {
	oneSubnet.build(t)
	near := []rail.Binding{device(0).rail(), device(2).rail()}
	p := connectRails(t, actors.Config{}, near, []rail.Binding{device(1).rail(rail.WiredAt(7400)), device(3).rail(rail.WiredAt(7400))})
	eventually(t, "there are two paths", func() bool { return p.IndependentPaths() == 2 })
	for d := range device(4) {
		t.Log("cable", d)
		shell(t, "ip -n switch link set cable%d down", d)
		plugIn := d.set(t, "unplugged", 1)
		eventually(t, "one path is left", func() bool { return p.IndependentPaths() == 1 })

		newcomer := start(t, actors.Config{}, near...)
		_, err := newcomer.Connect(deadline(t), "10.78.0.11:7400,10.78.0.13:7400")
		require.NoError(t, err)
		require.NoError(t, newcomer.ping(p.b))
		require.NoError(t, newcomer.Shutdown(deadline(t)))

		shell(t, "ip -n switch link set cable%d up", d)
		plugIn()
		eventually(t, "both paths are back", func() bool { return p.IndependentPaths() == 2 })
	}
}
