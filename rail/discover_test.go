package rail

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"railyard/rail/nic"
)

func TestNICUsability(t *testing.T) {
	const on = net.FlagUp | net.FlagRunning
	address := []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24")}
	for _, c := range []struct {
		info   interfaceInfo
		usable bool
		why    string
	}{
		{interfaceInfo{name: "eth0", kind: "device", flags: on, addresses: address}, true, ""},
		{interfaceInfo{name: "eth0", kind: "veth", flags: on, addresses: address}, true, ""},
		{interfaceInfo{name: "bond0", kind: "bond", flags: on, addresses: address}, true, ""},
		{interfaceInfo{name: "eth1", kind: "device", flags: net.FlagUp, addresses: address}, true, "no carrier"},
		{interfaceInfo{name: "eth2", kind: "device", addresses: address}, false, "ip link set eth2 up"},
		{interfaceInfo{name: "eth3", kind: "device", flags: on}, false, "no routable address"},
		{interfaceInfo{name: "eth4", kind: "device", flags: on, master: "bond0", addresses: address}, false, "part of bond0"},
		{interfaceInfo{name: "veth1", kind: "veth", flags: on, master: "docker0"}, false, "part of docker0"},
		{interfaceInfo{name: "docker0", kind: "bridge", flags: on, addresses: address}, false, "a bridge"},
		{interfaceInfo{name: "tun0", kind: "tuntap", flags: on, addresses: address}, false, "a virtual device (tuntap)"},
		{interfaceInfo{name: "what0", flags: on, addresses: address}, false, "of unknown kind"},
		{interfaceInfo{name: "lo", kind: "device", flags: on | net.FlagLoopback, addresses: address}, false, "loopback"},
	} {
		t.Run(c.info.name+" "+c.info.kind, func(t *testing.T) {
			d := c.info.device()
			assert.Equal(t, c.usable, d.Usable)
			if c.why == "" {
				assert.Empty(t, d.Why)
			}
			assert.Contains(t, d.Why, c.why)
			b, ok := d.Binding(7400)
			require.Equal(t, c.usable, ok)
			if ok {
				require.NoError(t, b.Validate())
				assert.Equal(t, "10.0.0.1:7400", b.Address)
				assert.Equal(t, c.info.name, b.Name)
			}
		})
	}
}

func TestReadInterfaceFromSysfs(t *testing.T) {
	sysfs := t.TempDir()
	dir := filepath.Join(sysfs, "card0")
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "device"), 0o755))
	require.NoError(t, os.Symlink("../../drivers/mlx5_core", filepath.Join(dir, "device", "driver")))
	speed := filepath.Join(dir, "speed")
	require.NoError(t, os.WriteFile(speed, []byte("100000\n"), 0o644))
	c := interfaceInfo{name: "card0"}
	c.readHardware(sysfs)
	assert.Equal(t, interfaceInfo{name: "card0", driver: "mlx5_core", speed: 100_000_000_000}, c)
	for _, unknown := range []string{"-1\n", "", "fast", "99999999999999"} {
		require.NoError(t, os.WriteFile(speed, []byte(unknown), 0o644))
		assert.Zero(t, nic.Speed(sysfs, "card0"), unknown)
	}
	gone := interfaceInfo{name: "gone"}
	gone.readHardware(sysfs)
	assert.Equal(t, interfaceInfo{name: "gone"}, gone)
}

func TestRoutableAddressesListIPv4AndStableOnesFirst(t *testing.T) {
	var list []nic.Address
	for s := range strings.FieldsSeq("~fd00::7/64 fd00::1/64 fe80::1/64 10.1.2.100/32 ~10.1.9.9/24 10.1.2.3/24 169.254.0.1/16 127.0.0.1/8") {
		text, transient := strings.CutPrefix(s, "~")
		list = append(list, nic.Address{Prefix: netip.MustParsePrefix(text), Transient: transient})
	}
	assert.Equal(t, "[10.1.2.3/24 10.1.2.100/32 10.1.9.9/24 fd00::1/64 fd00::7/64]", fmt.Sprint(routable(list)))
}

func TestBridgeIsUsableIfAPortLeadsToOtherHosts(t *testing.T) {
	address := []nic.Address{{Prefix: netip.MustParsePrefix("10.0.0.1/24")}}
	for _, c := range []struct {
		bridge, port, kind string
		usable, portless   bool
	}{
		{"vmbr0", "eno1", "device", true, false}, {"vmbr0", "bond0", "bond", true, false}, {"br0", "eth0", "veth", true, false},
		{"virbr1", "eno1.7", "vlan", true, false}, {"vmbr1", "tap100i0", "tuntap", false, false}, {"vmbr1", "veth100i0", "veth", false, false},
		{"docker0", "c1", "veth", false, false}, {"br0", "vx0", "vxlan", false, false}, {"br0", "team0", "team", true, false},
		{"docker0", "", "", false, false}, {"loop0", "", "", false, true},
	} {
		list := []nic.Interface{{Index: 1, Name: c.bridge, Kind: "bridge", Flags: net.FlagUp | net.FlagRunning, Addresses: address}}
		if c.port != "" {
			list = append(list, nic.Interface{Index: 2, Name: c.port, Kind: c.kind, Master: 1})
		}
		d := hostOf(list, func(*interfaceInfo) {}).device(c.bridge)
		assert.Equal(t, [2]bool{c.usable, c.portless}, [2]bool{d.Usable, d.Portless}, "%+v", c)
	}
}

func TestDiscoverListsLocalNICs(t *testing.T) {
	devices, err := Discover()
	require.NoError(t, err)
	usable := true
	loopback := false
	for _, d := range devices {
		assert.False(t, d.Usable && !usable, "usable cards come first")
		usable = d.Usable
		if !d.Usable {
			assert.NotEmpty(t, d.Why, d.Name)
		}
		if strings.HasPrefix(d.Name, "lo") && strings.Contains(d.Why, "loopback") {
			loopback = true
		}
		if b, ok := d.Binding(0); ok {
			require.NoError(t, b.Validate())
		}
	}
	assert.True(t, loopback, "%+v", devices)
}

// script is a LinkSource that the test drives.
type script struct {
	states chan LinkState
	fail   chan error
	starts chan struct{}
}

func newScript() *script {
	return &script{states: make(chan LinkState), fail: make(chan error), starts: make(chan struct{}, 8)}
}

func (s *script) run(ctx context.Context, report func(LinkState)) error {
	s.starts <- struct{}{}
	for {
		select {
		case state := <-s.states:
			report(state)
		case err := <-s.fail:
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

func TestDevicesActorNotifiesSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var work sync.WaitGroup
		source := newScript()
		events := NewEvents()
		published := events.Subscribe(t.Context())
		props, err := DevicesProps(DevicesConfig{Track: func(f func()) { work.Go(f) }, Source: source.run, Events: events})
		require.NoError(t, err)
		system := actor.NewActorSystem(discardLogs)
		devices := system.Root.Spawn(props)
		got := make(chan LinkChanged, 16)
		listener := actor.PropsFromFunc(func(ctx actor.Context) {
			if m, is := ctx.Message().(*LinkChanged); is {
				got <- *m
			}
		})
		first, second := system.Root.Spawn(listener), system.Root.Spawn(listener)
		for _, pid := range []*actor.PID{first, second, second} {
			system.Root.Send(devices, &WatchDevices{PID: pid})
		}
		looks := 0
		follower := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, is := ctx.Message().(*CardsChanged); is {
				looks++
			}
		}))
		system.Root.Send(devices, &WatchCards{PID: follower})
		see := func(device string, up bool) int {
			source.states <- LinkState{Device: device, Up: up}
			synctest.Wait()
			return len(got)
		}
		assert.Zero(t, see("lo", true), "the first state is no change")
		assert.Zero(t, see("lo", true))
		require.Equal(t, 1, looks, "a card that is new is a change of the host, the same report again is not")
		require.Equal(t, 2, see("lo", false), "each subscriber once")
		require.Equal(t, 2, looks)
		change := <-got
		assert.False(t, change.Up)
		assert.Contains(t, change.Addresses, netip.MustParseAddr("127.0.0.1"))
		<-got
		e := <-published
		assert.Equal(t, DeviceLink, e.Kind)
		require.Error(t, e.Cause)

		// The subscription breaks and is made again: what changed meanwhile is told.
		<-source.starts
		source.fail <- errors.New("no buffer space")
		time.Sleep(resubscribeDelay + time.Second)
		synctest.Wait()
		require.Len(t, source.starts, 1)
		require.Equal(t, 2, see("lo", true))
		assert.True(t, (<-got).Up)
		<-got
		assert.NoError(t, (<-published).Cause)

		source.states <- LinkState{Device: "never seen", Gone: true}
		synctest.Wait()
		require.Equal(t, 4, looks, "a card that goes is a change")
		system.Root.Send(devices, &UnwatchDevices{PID: first})
		require.NoError(t, system.Root.StopFuture(second).Wait())
		synctest.Wait()
		assert.Zero(t, see("lo", false), "neither the one that unsubscribed nor the dead one")
		require.NoError(t, system.Root.StopFuture(devices).Wait())
		work.Wait()
		system.Root.Stop(first)
		system.Root.Stop(follower)
		system.Shutdown()
	})
}

func TestDevicesActorWarnsOnceWithoutNetlink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var work sync.WaitGroup
		core, logs := observer.New(zapcore.InfoLevel)
		starts := 0
		props, err := DevicesProps(DevicesConfig{Track: func(f func()) { work.Go(f) }, Logger: zap.New(core),
			Source: func(context.Context, func(LinkState)) error { starts++; return errors.New("not permitted") }})
		require.NoError(t, err)
		system := actor.NewActorSystem(discardLogs)
		devices := system.Root.Spawn(props)
		time.Sleep(time.Hour)
		synctest.Wait()
		assert.Equal(t, 1, starts)
		assert.Len(t, logs.All(), 1)
		require.NoError(t, system.Root.StopFuture(devices).Wait())
		work.Wait()
		system.Shutdown()
	})
	_, err := DevicesProps(DevicesConfig{})
	require.ErrorIs(t, err, ErrConfig)
}

func TestNetlinkReportsAllNICsUntilCanceled(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	seen := make(map[string]bool)
	err := followLinks(ctx, nil, func(m *linkReported) {
		seen[m.state.Device] = m.state.Up
		if m.state.Device == "lo" {
			cancel()
		}
	})
	require.NoError(t, err, "it must work without privileges")
	assert.True(t, seen["lo"], "%v", seen)
}
