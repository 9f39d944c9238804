//go:build fakehca

package fakehca

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
	"railyard/wire"
)

func openCard(t *testing.T, d device) *verbs.Card {
	port, err := verbs.Find(d.name(), 1)
	require.NoError(t, err)
	card, err := verbs.Open(port, 0)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, card.Close()) })
	return card
}

// silentHost is the host of a manager that receives no messages.
type silentHost struct{ endpoint.Host }

func (silentHost) Ready() bool                                           { return true }
func (silentHost) JoinBudget(*endpoint.Endpoint) uint64                  { return 64 << 20 }
func (silentHost) LeaveBudget(*endpoint.Endpoint)                        {}
func (silentHost) Demand(*endpoint.Endpoint, wire.Demand, time.Duration) {}
func (silentHost) WaitsOn(*endpoint.Endpoint) bool                       { return false }
func (silentHost) AwaitReplies(context.Context, *endpoint.Endpoint)      {}
func (silentHost) WatchRequests(func())                                  {}
func (silentHost) CalledPeers() map[*endpoint.Endpoint]bool              { return nil }
func (silentHost) ForwardsTo(*endpoint.Endpoint) bool                    { return false }
func (silentHost) Serves() bool                                          { return false }
func (silentHost) EndpointUp(*endpoint.Endpoint)                         {}
func (silentHost) EndpointDown(*endpoint.Endpoint, error)                {}

// startManager starts a node below package actors, where the chunk size can be set. 0 is the default.
func startManager(t *testing.T, d device, chunk int) *endpoint.Manager {
	m, err := endpoint.Start(endpoint.Config{System: newSystem(), Host: silentHost{}, Bindings: []rail.Binding{d.rail()},
		Session: session.Config{MinChunk: chunk, MaxChunk: chunk}, Kinds: map[string]rail.Kind{rail.KindVerbs: verbs.New(verbs.Config{})}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = m.Shutdown(timeout(t, time.Second)) })
	return m
}

func TestErrnoIsReported(t *testing.T) {
	for _, c := range []struct {
		call  string
		errno syscall.Errno
		named error
	}{
		{"reg_mr", syscall.ENOMEM, verbs.ErrMemlock},
		{"reg_mr", syscall.EPERM, verbs.ErrMemlock},
		{"reg_mr", syscall.EINVAL, nil},
		{"create_cq", syscall.ENOMEM, verbs.ErrMemlock},
		{"create_qp", syscall.ENOMEM, verbs.ErrMemlock},
		{"create_qp", syscall.EOPNOTSUPP, verbs.ErrNoRC},
		{"modify_qp", syscall.ETIMEDOUT, nil},
	} {
		t.Run(c.call+" "+unix.ErrnoName(c.errno), func(t *testing.T) {
			card := openCard(t, 0)
			device(0).refuse(t, c.call, c.errno)
			var err error
			if c.call == "reg_mr" {
				_, err = card.Register(make([]byte, mib), 0)
			} else {
				_, err = card.NewQueue(1, 0)
			}
			require.ErrorIs(t, err, c.errno)
			if c.named != nil {
				require.ErrorIs(t, err, c.named)
			} else {
				require.NotErrorIs(t, err, verbs.ErrMemlock)
			}
		})
	}
}

func TestProviderWithoutWindowsWritesWithoutAReconnect(t *testing.T) {
	device(1).refuse(t, "alloc_mw", syscall.EOPNOTSUPP)
	p := connect(t, steady, 1)
	p.awaitWrites(p.b.register(t, make([]byte, mib), readWrite).Key(), make([]byte, mib), 1)
	require.Zero(t, p.restarts())
}

func TestUnsupportedWindowSwitchesToPrivateDomains(t *testing.T) {
	for _, setting := range []string{"alloc_mw.errno", "bind_errno"} {
		t.Run(setting, func(t *testing.T) {
			p := connect(t, steady, 1)
			device(1).set(t, setting, int64(syscall.EOPNOTSUPP))
			p.awaitWrites(p.b.register(t, make([]byte, mib), readWrite).Key(), make([]byte, mib), 1)
			require.EqualValues(t, 1, p.restarts())
		})
	}
}

func TestMemoryThatCannotBePinnedIsCopiedAndCounted(t *testing.T) {
	p := connect(t, steady, 1)
	allow := device(1).refuse(t, "reg_mr", syscall.ENOMEM)
	key := p.b.register(t, make([]byte, mib), readWrite).Key()
	eventually(t, "a put counts as a fallback", func() bool {
		p.roundTrip(key, filled(mib, 1), make([]byte, mib))
		return p.Stats().FallbackBytes > 0
	})
	require.Positive(t, p.b.Snapshot().RDMA.RegistrationFailures)
	allow()
	p.awaitWrites(key, make([]byte, mib), 1)
	require.Zero(t, p.restarts())
}

// underMemlock runs the test again in a user namespace, with a limit on locked memory. It reports true in that child process.
func underMemlock(t *testing.T, limit uint64) bool {
	testenv.SkipIfEmulated(t, "clone cannot create a user namespace")
	const inChild = "FAKEHCA_USER_NAMESPACE"
	if os.Getenv(inChild) != "" {
		require.NoError(t, unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: limit, Max: limit}))
		return true
	}
	root := []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), inChild+"=1")
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: root}
	output, err := child.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return false
}

// Root in a user namespace has CAP_IPC_LOCK, but the kernel holds it to RLIMIT_MEMLOCK. So it must leave half of that for connections.
func TestMemlockLimitAppliesInAUserNamespace(t *testing.T) {
	if !underMemlock(t, 64*kib) {
		return
	}
	p := connect(t, steady, 1)
	key, source := p.b.register(t, make([]byte, mib), readWrite).Key(), p.a.register(t, make([]byte, mib), rma.RemoteRead).Bytes()
	eventually(t, "the source is left unpinned", func() bool {
		require.NoError(t, p.Put(deadline(t), key, 0, source))
		require.Zero(t, p.a.Snapshot().RDMA.Registrations)
		return p.a.Snapshot().RDMA.RegistrationFailures > 0
	})
}

// In a container the GID table also lists the host's addresses, possibly under the same interface name.
func TestDefaultGIDBelongsToThisNetworkNamespace(t *testing.T) {
	const port = "/sys/class/infiniband/fake4/ports/1/"
	own, err := os.ReadFile(port + "gids/0")
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, os.WriteFile(port+"gids/0", own, 0o600))
		assert.NoError(t, os.Remove(port+"gids/1"))
	})
	for name, text := range map[string]string{"gids/0": "0000:0000:0000:0000:0000:ffff:c000:0201",
		"gids/1": string(own), "gid_attrs/types/1": "RoCE v2", "gid_attrs/ndevs/1": "lo"} {
		require.NoError(t, os.WriteFile(port+name, []byte(text), 0o600))
	}
	a, b := start(t, actors.Config{}, device(4).rail()), start(t, actors.Config{}, device(5).rail())
	require.Contains(t, a.Address(), "127.77.4.1")
	require.NoError(t, a.ping(b))
}
