package nics

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

// Each step is one scan of the host. Devices expire after 60 time units.
func TestCompareFollowsDevicesThroughLossReturnAndExpiry(t *testing.T) {
	onNIC := func(name, address string) rail.Binding {
		b := rail.TCP(address)
		b.Name = name
		return b
	}
	one, two := []rail.Binding{onNIC("eth1", "10.0.0.1")}, []rail.Binding{onNIC("eth2", "10.0.1.2")}
	without := func(gone ...string) func(rail.Binding) error {
		return func(b rail.Binding) error {
			if slices.ContainsFunc(gone, func(ip string) bool { return b.Address == ip+":0" }) {
				return errors.New("unplugged")
			}
			return nil
		}
	}
	devices := []*presence{
		{requested: one[0]},
		{requested: rail.TCP("10.0.9.9"), explicit: true, everListed: true},
		{requested: rail.TCP("10.0.9.8"), explicit: true},
	}
	for _, step := range []struct {
		name string
		at   time.Duration
		host hostView
		want changes
	}{
		{"an address that was never listed is not missing", 0, hostView{one, without("10.0.9.8")}, changes{}},
		{"a NIC is added", 1, hostView{slices.Concat(one, two), without()}, changes{open: two}},
		{"a NIC disappears", 10, hostView{nil, without("10.0.0.1")}, changes{lost: []int{0}, nextExpiry: 60}},
		{"it is still missing", 40, hostView{nil, without("10.0.0.1")}, changes{nextExpiry: 30}},
		{"it returns in time", 69, hostView{one, without()}, changes{returned: []int{0}}},
		{"another address is preferred", 70, hostView{two, without()}, changes{open: two, lost: []int{0}, nextExpiry: 60}},
		{"the old one expires", 130, hostView{two, without()}, changes{open: two, expired: []int{0}}},
		{"explicit addresses disappear", 131, hostView{one, without("10.0.9.9", "10.0.9.8")}, changes{lost: []int{1, 2}, returned: []int{0}}},
		{"they never expire", 9999, hostView{one, without("10.0.9.9", "10.0.9.8")}, changes{}},
		{"they return", 10000, hostView{one, without()}, changes{returned: []int{1, 2}}},
	} {
		require.Equal(t, step.want, compare(step.at, 60, devices, step.host), step.name)
	}
}
