package admin

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/internal/support/testenv"
)

// dialAs returns a dialer whose sockets belong to a user. It needs root.
func dialAs(user int) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := syscall.Setfsuid(user); err != nil {
			return nil, err
		}
		defer func() { _ = syscall.Setfsuid(0) }()
		return new(net.Dialer).DialContext(ctx, network, address)
	}
}

type countedDrains struct{ atomic.Int64 }

func (d *countedDrains) Drain(_ context.Context, nic string) error      { return d.Undrain(nic) }
func (d *countedDrains) ForceDrain(_ context.Context, nic string) error { return d.Undrain(nic) }
func (d *countedDrains) Undrain(string) error                           { d.Add(1); return nil }

func (d *countedDrains) DropFailure(_ context.Context, id string) (bool, error) {
	return true, d.Undrain(id)
}

func TestAnotherUserChangesNothingWithoutTheToken(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("it needs root, to act as another user")
	}
	testenv.SkipIfEmulated(t, "its user namespace has no other user")
	other := &http.Client{Transport: &http.Transport{DialContext: dialAs(65534), DisableKeepAlives: true}}
	for _, token := range []string{"", "a token of 16 characters"} {
		changes, level := new(countedDrains), zap.NewAtomicLevel()
		page := newLooked(t, Config{Token: token, Drainer: changes, LogLevel: level, Panels: []Panel{{Name: "p", Act: changes.Drain}}})
		status := func(method, path string) int {
			r, err := http.NewRequestWithContext(t.Context(), method, page.URL()+path+"?nic=eth0&force=true&level=debug&id=x", nil)
			require.NoError(t, err)
			r.Header.Set("Authorization", "Bearer "+token)
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			answer, err := other.Do(r)
			require.NoError(t, err)
			require.NoError(t, answer.Body.Close())
			return answer.StatusCode
		}
		assert.Equal(t, http.StatusOK, status(http.MethodGet, "api/state"))
		for path, method := range map[string]string{"api/drain": "POST", "api/undrain": "POST", "api/drop": "POST", "panel/p": "POST", "log": "PUT"} {
			assert.Equal(t, token == "", status(method, path) == http.StatusForbidden, path)
		}
		if token == "" {
			assert.Zero(t, changes.Load())
			assert.Equal(t, zap.InfoLevel, level.Level())
		} else {
			assert.EqualValues(t, 4, changes.Load())
			assert.Equal(t, zap.DebugLevel, level.Level())
		}
	}
}

// Linux lists a closed socket as root's, so a client could send its request and hang up.
func TestOnlyAnOpenSocketHasAnOwner(t *testing.T) {
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		t.Run(address, func(t *testing.T) {
			l, err := net.Listen("tcp", address)
			if err != nil {
				t.Skip("this host lacks the address: ", err)
			}
			defer l.Close()
			c, err := net.Dial("tcp", l.Addr().String())
			require.NoError(t, err)
			local, remote := netip.MustParseAddrPort(c.LocalAddr().String()), netip.MustParseAddrPort(l.Addr().String())
			user, err := ownerOf(local, remote)
			require.NoError(t, err)
			assert.Equal(t, os.Geteuid(), user)
			require.NoError(t, c.Close())
			_, err = ownerOf(local, remote)
			assert.ErrorIs(t, err, errNoOwner)
		})
	}
}

func TestOverflowUserIsTrustedOnlyIfAllUsersAreMapped(t *testing.T) {
	proc := func(overflow, mapping string) fstest.MapFS {
		return fstest.MapFS{"sys/kernel/overflowuid": {Data: []byte(overflow + "\n")}, "self/uid_map": {Data: []byte(mapping)}}
	}
	const host, rootless = "         0          0 4294967295\n", "0 1000 1\n1 100000 65536\n"
	assert.NoError(t, checkMapped(proc("65534", host), 65534))
	assert.NoError(t, checkMapped(proc("65534", rootless), 1000))
	assert.NoError(t, checkMapped(fstest.MapFS{}, 65534), "a kernel without user namespaces")
	assert.ErrorIs(t, checkMapped(proc("65534", rootless), 65534), errNoOwner)
	assert.ErrorIs(t, checkMapped(proc("0", rootless), 0), errNoOwner)
	assert.ErrorIs(t, checkMapped(fstest.MapFS{"self/uid_map": {Data: []byte(rootless)}}, 65534), errNoOwner)
}
