package rail

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutFabric(t *testing.T) {
	rest, f, err := CutFabric("mlx5_0/1:7400, TC=0106,sl=3,pkey=0x8001,gid=fd00::1,ordering=strict")
	require.NoError(t, err)
	require.Equal(t, "mlx5_0/1:7400", rest)
	require.Equal(t, Fabric{TrafficClass: 106, ServiceLevel: 3, PKey: 0x8001, GID: "fd00::1", StrictOrdering: true}, f)
	for _, bad := range []string{"", "tc", "tc=256", "dscp=64", "sl=-1", "sl=16", "gid=", "gid=256", "ordering=on", "tc=1,tc=2", "10.0.0.2"} {
		_, _, err := CutFabric("mlx5_0/1," + bad)
		require.ErrorIs(t, err, ErrBinding, bad)
	}
}

func TestFabricValidation(t *testing.T) {
	port := func(f Fabric) Binding { return Verbs("mlx5_0", 1, WithFabric(f)) }
	for _, b := range []Binding{
		TCP("10.0.0.1", WithFabric(Fabric{ServiceLevel: 1})), TCP("10.0.0.1", WithFabric(Fabric{DSCP: 64})),
		port(Fabric{DSCP: 1, TrafficClass: 4}), port(Fabric{ServiceLevel: 16}), port(Fabric{GID: "eth0"}),
	} {
		require.ErrorIs(t, b.Validate(), ErrBinding, "%+v", b.Fabric)
	}
	require.NoError(t, ValidateBindings([]Binding{port(Fabric{GID: "3"}), port(Fabric{GID: "5"})}), "two VLANs of one port")
	require.ErrorIs(t, ValidateBindings([]Binding{port(Fabric{}), port(Fabric{DSCP: 1})}), ErrBinding)
}
