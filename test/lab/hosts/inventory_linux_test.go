package hosts

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netns"

	"railyard/rail/nic"
	"railyard/test/lab"
)

// The inventory must equal the kernel's list after any changes, even a burst that overflows its socket, and must report only the
// interface that has changed.
func TestInventoryFollowsTheKernel(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	var inventory nic.Inventory
	var mu sync.Mutex
	var reported []string
	ctx, cancel := context.WithCancel(t.Context())
	var following sync.WaitGroup
	defer following.Wait()
	defer cancel()
	following.Go(func() {
		assert.NoError(t, inNamespace(h.Namespace, func() error {
			return inventory.Follow(ctx, func(i nic.Interface, _ bool) {
				mu.Lock()
				defer mu.Unlock()
				reported = append(reported, i.Name)
			})
		}))
	})
	change := func(script string) []string {
		h.sh("%s", script)
		h.await("the inventory after "+script, func() bool {
			var kernel []nic.Interface
			require.NoError(t, h.Do(func() (err error) { kernel, err = nic.List(); return err }))
			have, _ := inventory.List() // while it starts over, this lists another namespace, which does not match
			return describe(have) == describe(kernel)
		})
		mu.Lock()
		defer mu.Unlock()
		names := slices.Compact(slices.Sorted(slices.Values(reported)))
		reported = nil
		return names
	}
	change("ip link add svc type bridge; for i in {0..7}.{1..250}; do echo address add 10.96.$i/32 dev svc; done | ip -b -")
	change("ip link add eth0 type veth peer name eth1; ip link set eth0 master svc; ip address add 10.1.0.1 peer 10.1.0.2 dev eth1")
	change("ip link set eth0 nomaster; ip link set eth1 name eth7; ip address del 10.96.0.7/32 dev svc")
	change("ip link del eth0")
	change("ip link add first type bridge") // its report follows those of all earlier changes
	require.NotContains(t, change("ip link add pod type bridge; ip address add 10.2.0.1/24 dev pod"), "svc")
}

// inNamespace runs f on a thread of its own in the namespace, so that it may last while Namespace.Do is used.
func inNamespace(n *lab.Namespace, f func() error) error {
	var space netns.NsHandle
	if err := n.Do(func() (err error) { space, err = netns.Get(); return err }); err != nil {
		return err
	}
	defer space.Close()
	runtime.LockOSThread() // never unlocked, so that the thread ends with the goroutine
	if err := netns.Set(space); err != nil {
		return err
	}
	return f()
}

func describe(list []nic.Interface) string {
	var lines []string
	for _, i := range list {
		lines = append(lines, fmt.Sprint(i.Index, i.Name, i.Kind, i.Master, i.Flags))
		for _, a := range i.Addresses {
			lines = append(lines, fmt.Sprint(i.Index, a))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
