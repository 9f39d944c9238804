package nics

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/paths"
)

func TestOnlyTheSpeedOfACableCounts(t *testing.T) {
	sysfs, chosen := t.TempDir(), &selection{cards: make(map[string]*rail.Device)}
	var addresses []paths.Address
	for _, c := range []struct{ name, kind, speed, address string }{
		{"eth0", "device", "25000\n", "10.0.0.1"}, {"eth1", "device", "-1\n", "10.0.1.1"}, {"veth0", "veth", "10000\n", "10.0.2.1"},
	} {
		require.NoError(t, os.Mkdir(filepath.Join(sysfs, c.name), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(sysfs, c.name, "speed"), []byte(c.speed), 0o600))
		chosen.cards[c.name] = &rail.Device{Name: c.name, Kind: c.kind}
		addresses = append(addresses, paths.Address{NIC: c.name, Bound: c.address + ":7400"})
	}
	s := &Snapshot{speeds: readSpeeds(sysfs, chosen, addresses)}
	assert.EqualValues(t, 25e9/8, s.Speed("10.0.0.1:50123"))
	assert.Zero(t, s.Speed("10.0.1.1:7400"))
	assert.Zero(t, s.Speed("10.0.2.1:7400"))
}
