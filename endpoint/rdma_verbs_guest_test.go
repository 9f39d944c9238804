//go:build guest

package endpoint

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
)

// verbsBed returns a bed and the kind that both its nodes use.
func verbsBed(t *testing.T, rails int, cfg verbs.Config) (*bed, *verbs.Kind) {
	kind := verbs.New(cfg)
	use := func(c *Config) { c.Health, c.Kinds[rail.KindVerbs] = patientHealth, kind }
	return newBed(t, rail.KindVerbs, bedSpec{rails: rails, both: use}), kind
}

func roundTrip(t *testing.T, bd *bed, key rma.Key, from, into []byte) {
	clear(into)
	require.NoError(t, bd.ab.Put(t.Context(), key, 0, from))
	require.NoError(t, bd.ab.Get(t.Context(), key, 0, into))
	require.True(t, bytes.Equal(from, into))
}

// awaitZeroCopy repeats a round trip until the background registrations are done.
func awaitZeroCopy(t *testing.T, bd *bed, kind *verbs.Kind, key rma.Key, from, into []byte) {
	eventually(t, "nothing is copied", func() (bool, any) {
		before := kind.Stats()
		roundTrip(t, bd, key, from, into)
		return kind.Stats().ZeroCopyBytes-before.ZeroCopyBytes == uint64(3*len(from)), before
	})
}

// One rail keeps the counts exact. A second one would be probed, and might still be registering the region when the first get arrives.
func TestGuestZeroCopy(t *testing.T) {
	const size, rounds = 1 << 20, 3
	for _, private := range []bool{false, true} {
		t.Run(fmt.Sprint("private=", private), func(t *testing.T) {
			bd, kind := verbsBed(t, 1, verbs.Config{PrivateDomains: private})
			key := bd.b.register(t, size, rma.RemoteRead|rma.RemoteWrite).Key()
			from, into := bd.a.register(t, size, rma.RemoteRead).Bytes(), bd.a.register(t, size, rma.RemoteRead).Bytes()
			awaitZeroCopy(t, bd, kind, key, from, into)
			before := kind.Stats()
			for round := range uint64(rounds) {
				fill(from, round+1)
				roundTrip(t, bd, key, from, into)
			}
			s := kind.Stats()
			t.Logf("%d puts and gets of 1 MiB: %+v", rounds, s)
			require.Equal(t, before.CopiedBytes, s.CopiedBytes)
			require.EqualValues(t, 3*rounds*size, s.ZeroCopyBytes-before.ZeroCopyBytes, "the put's source, and both ends of the get")
			require.Less(t, s.StreamBytes-before.StreamBytes, uint64(size/8))

			roundTrip(t, bd, key, bytes.Clone(from), make([]byte, size))
			require.EqualValues(t, 2*size, kind.Stats().CopiedBytes-s.CopiedBytes, "unregistered memory")
		})
	}
}

func TestGuestALargeRegionIsRegisteredInTheBackground(t *testing.T) {
	const size, part = 8 << 20, 64 << 10
	bd, kind := verbsBed(t, 2, verbs.Config{})
	key, local := bd.b.register(t, size, rma.RemoteRead|rma.RemoteWrite).Key(), bd.a.register(t, size, rma.RemoteRead).Bytes()
	fill(local[:part], 1)
	awaitZeroCopy(t, bd, kind, key, local[:part], local[size-part:])
}

func TestGuestMemoryOverTheLimitIsCopiedAndCounted(t *testing.T) {
	const size = 128 << 10
	bd, kind := verbsBed(t, 2, verbs.Config{MaxPinnedTotal: size - 1})
	roundTrip(t, bd, bd.b.register(t, size, rma.RemoteRead|rma.RemoteWrite).Key(), bytes.Repeat([]byte{1}, size), make([]byte, size))
	require.EqualValues(t, size, bd.ab.Stats().FallbackBytes)
	require.Zero(t, kind.Stats().Registrations)
	require.Positive(t, kind.Stats().RegistrationFailures)
}

func TestGuestRegisterPutRevoke(t *testing.T) {
	bd, kind := verbsBed(t, 2, verbs.Config{})
	memory, data, generations := make([]byte, 64<<10), make([]byte, 4<<10), bd.generations()
	eventually(t, "all four connections have their buffers", func() (bool, any) { return kind.Stats().PinnedBytes >= 14<<20, kind.Stats() })
	idle, rounds := kind.Stats().PinnedBytes, sized(50, 10_000)
	for range rounds {
		region, err := bd.b.Regions().Register(memory, rma.RemoteWrite)
		require.NoError(t, err)
		require.NoError(t, bd.ab.Put(t.Context(), region.Key(), 0, data))
		require.NoError(t, region.Revoke())
		require.Zero(t, kind.Stats().Registrations)
		require.Equal(t, idle, kind.Stats().PinnedBytes)
	}
	t.Logf("%d rounds, %d bytes pinned after each: %+v", rounds, idle, kind.Stats())
	require.Zero(t, bd.ab.Stats().FallbackBytes)
	require.Equal(t, generations, bd.generations())
}

// Revoking the region around a put's source or a get's destination does not fail the operation.
func TestGuestLocalMemoryIsRevokedInFlight(t *testing.T) {
	const size = 512 << 10
	bd, kind := verbsBed(t, 2, verbs.Config{})
	for _, start := range []func(rma.Key, uint64, []byte, ...rma.Option) *rma.Op{bd.ab.StartPut, bd.ab.StartGet} {
		remote, local := bd.b.register(t, size, rma.RemoteRead|rma.RemoteWrite), bd.a.register(t, size, rma.RemoteRead)
		awaitZeroCopy(t, bd, kind, remote.Key(), local.Bytes()[:size/2], local.Bytes()[size/2:])
		fill(local.Bytes(), 1)
		op := start(remote.Key(), 0, local.Bytes())
		eventually(t, "it has begun", func() (bool, any) { return hasLanded(local.Bytes(), remote.Bytes(), 8), nil })
		require.NoError(t, local.Revoke())
		require.NoError(t, op.Wait(t.Context()))
		require.True(t, bytes.Equal(local.Bytes(), remote.Bytes()))
	}
}

// captureRoCE returns a function that counts the RoCE packets seen on an interface so far, by source address and traffic class.
func captureRoCE(t *testing.T, name string) func() map[string]int {
	const allProtocols, rocePort = unix.ETH_P_ALL << 8, 4791
	nic, err := net.InterfaceByName(name)
	require.NoError(t, err)
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = unix.Close(fd) })
	require.NoError(t, unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: nic.Index}))
	return func() map[string]int {
		seen, ip := map[string]int{}, make([]byte, 24)
		for n, _ := unix.Read(fd, ip); n > 0; n, _ = unix.Read(fd, ip) {
			if ip[0] == 0x45 && ip[9] == unix.IPPROTO_UDP && binary.BigEndian.Uint16(ip[22:]) == rocePort {
				seen[fmt.Sprint(net.IP(ip[12:16]), " class ", ip[1])]++
			}
		}
		return seen
	}
}

// secondAddress gives the near end of rail 0 another address, routed as test/lab/rdma/guest-rails routes the first.
func secondAddress(t *testing.T) string {
	const commands = `addr VERB 10.77.0.3/24 dev rail0a noprefixroute
rule VERB pref 20 from 10.77.0.3 to 10.77.0.2 lookup 100
rule VERB pref 20 from 10.77.0.2 to 10.77.0.3 lookup 101
route VERB 10.77.0.3 dev rail0b table 101
neigh VERB 10.77.0.3 lladdr 02:77:00:00:00:01 dev rail0b
`
	run := func(verb string) {
		ip := exec.Command("ip", "-batch", "-")
		ip.Stdin = strings.NewReader(strings.ReplaceAll(commands, "VERB", verb))
		out, err := ip.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	run("add")
	t.Cleanup(func() { run("del") })
	return "10.77.0.3"
}

func TestGuestFabricSettingsShowOnTheWire(t *testing.T) {
	second := secondAddress(t)
	packets := captureRoCE(t, "rail0b")
	bd := newBed(t, rail.KindVerbs, bedSpec{rails: 1,
		a: func(c *Config) { c.Bindings[0].Fabric = rail.Fabric{TrafficClass: 106, GID: second, PKey: 0xffff} },
		b: func(c *Config) { c.Bindings[0].Fabric = rail.Fabric{DSCP: 46, StrictOrdering: true} },
	})
	require.NoError(t, bd.ab.Put(t.Context(), bd.b.register(t, 16<<10, rma.RemoteWrite).Key(), 0, make([]byte, 16<<10)))
	seen := packets()
	t.Logf("captured: %v", seen)
	require.Len(t, seen, 2)
	require.Contains(t, seen, second+" class 106")
	require.Contains(t, seen, "10.77.0.2 class 184")
}
