package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/test/lab/trial"
)

// recipe is the cabling that a section of docs/operations/networks.md, or a script in docs/deploy, describes in words, and the NICs of
// host 1 that its test traffic must use.
type recipe struct {
	hosts    int
	wire     func(h []*host)
	carriers []string
}

var recipes = map[string]recipe{
	"Two hosts with two NICs": {2, func(h []*host) {
		plug("eth0", h...)
		plug("eth1", h...)
	}, []string{"eth0", "eth1"}},
	"hypervisor.sh": {2, func(h []*host) {
		plug("eth0", h...)
		plug("eth1", h...)
		for _, one := range h {
			one.sh("ip link add docker0 up type bridge; ip address add 172.17.0.1/16 dev docker0")
		}
	}, []string{"eth0", "eth1"}},
	"mesh.sh": {3, func(h []*host) {
		for i := range h {
			cable(h[i], "eth0", h[(i+1)%3], "eth1")
		}
		plug("eth2", h...)
	}, []string{"eth1"}},
	"routed-host.sh": {2, func(h []*host) {
		for _, nic := range []string{"eth0", "eth1"} {
			router := newHost(h[0].t)
			require.NoError(router.t, router.Sysctl("ipv4/ip_forward", "1"))
			for i := range h {
				port := fmt.Sprint("p", i)
				cable(h[i], nic, router, port)
				router.up("fe80::1/64", port)
				router.sh("ip route add 10.255.0.%d dev %s", i+1, port)
			}
		}
		plug("eth2", h...)
	}, []string{"eth0", "eth1"}},
}

// scriptsIn returns a script of docs/deploy, and the commands that are indented in its comment.
func scriptsIn(t *testing.T, file string) []string {
	script, err := os.ReadFile(filepath.Join("../../../docs/deploy", file))
	require.NoError(t, err)
	var commands strings.Builder
	for line := range strings.Lines(string(script)) {
		if command, ok := strings.CutPrefix(line, "#   "); ok {
			commands.WriteString(command)
		}
	}
	require.NotZero(t, commands.Len(), file)
	return []string{string(script), commands.String()}
}

// scriptsUnder returns the shell scripts of a section, or of a file.
func scriptsUnder(t *testing.T, heading string) (list []string) {
	if strings.HasSuffix(heading, ".sh") {
		return scriptsIn(t, heading)
	}
	page, err := os.ReadFile("../../../docs/operations/networks.md")
	require.NoError(t, err)
	_, section, found := strings.Cut(string(page), "\n### "+heading+"\n")
	require.True(t, found, heading)
	section, _, _ = strings.Cut(section, "\n##")
	for _, match := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		list = append(list, match[1])
	}
	return list
}

// probing returns how many bytes a NIC without data may send under a recipe. The check measures every NIC, a standby too. Connections that
// share a saturated link may each be reopened, and each time the standby is tested with 160 KiB.
func probing(script string) uint64 {
	const aboveCheck = 3 * bulk
	if strings.Contains(script, "connections=16") {
		return aboveCheck + 16*160<<10
	}
	return aboveCheck
}

// Each recipe has a script for every host, which ends by serving, and one for host 1, which checks the paths and sends data.
func TestRecipesWorkAsWritten(t *testing.T) {
	testenv.SkipBelow(t, testenv.Release) // before each merge, .ci/run lab selects it
	if rootless != nil {
		t.Skip(rootless)
	}
	tool, err := trial.Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	dir := filepath.Dir(tool.Path)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("the secret of the recipes\n"), 0o600))
	prelude := func(n int) string { return fmt.Sprintf("cd %[1]q; PATH=%[1]q:$PATH N=%[2]d\n", dir, n) }
	for heading, r := range recipes {
		t.Run(heading, func(t *testing.T) {
			scripts := scriptsUnder(t, heading)
			require.Len(t, scripts, 2)
			hosts, logs := make([]*host, r.hosts), make([]*output, r.hosts)
			for i := range hosts {
				hosts[i] = newHost(t)
			}
			r.wire(hosts)
			for i, h := range hosts {
				server, log := h.startScript(prelude(i+1) + scripts[0])
				logs[i] = log
				h.await("the node", func() bool {
					select {
					case <-server.Ended():
						t.Fatalf("host %d: %s", i+1, log)
					default:
					}
					return strings.Contains(log.String(), "serving at")
				})
			}
			require.ElementsMatch(t, r.carriers, hosts[0].carriers(probing(scripts[0]), func() { hosts[0].sh("%s", prelude(1)+scripts[1]) }))
			for _, log := range logs {
				require.NotRegexp(t, "local NIC changed|independent paths|not named|in no rail", log.String())
			}
		})
	}
}
