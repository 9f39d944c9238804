//go:build fakehca

package fakehca

import (
	"fmt"
	"os"
	"os/exec"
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

// oneSubnet gives each device N from 0 to 3 the NIC portN, on one switch, with the address 10.78.0.1N. The even and the odd devices each
// have a routing table, which prefers the first NIC as a host's does.
func oneSubnet(t *testing.T) {
	shell(t, `ip netns add switch; ip -n switch link add switch up type bridge
		ip rule add pref 100 lookup local; ip rule del pref 0; echo 0 >/proc/sys/net/ipv4/conf/all/rp_filter`)
	t.Cleanup(func() { shell(t, "ip netns del switch; ip rule add pref 0 lookup local; ip rule del pref 100") })
	for d := range device(4) {
		shell(t, `n=%d table=20%d
			ip link add port$n up type veth peer name cable$n netns switch
			ip -n switch link set cable$n up master switch
			cd /proc/sys/net/ipv4/conf/port$n
			echo 1 >accept_local; echo 0 >rp_filter; echo 1 >arp_ignore; echo 2 >arp_announce
			ip address add 10.78.0.1$n/24 dev port$n noprefixroute
			ip route add 10.78.0.0/24 dev port$n table $table metric $n
			ip rule add pref 1$n from 10.78.0.1$n iif lo lookup $table`, d, d%2)
		file := "/sys/class/infiniband/" + d.name() + "/ports/1/gids/0"
		before, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "0000:0000:0000:0000:0000:ffff:0a4e:%04x", 10+d), 0))
		t.Cleanup(func() {
			shell(t, "ip link del port%[1]d; ip rule del pref 1%[1]d", d)
			require.NoError(t, os.WriteFile(file, before, 0))
		})
	}
}

func TestSetupInOneSubnetSurvivesEachCable(t *testing.T) {
	oneSubnet(t)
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
