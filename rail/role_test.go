package rail

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseRoleAndConnections(t *testing.T) {
	for text, want := range map[string]Binding{
		"eth1:7400,role=standby":                   Card("eth1", 7400, WithRole(Standby)),
		"10.0.0.1, Role = Contact-Only":            TCP("10.0.0.1", WithRole(ContactOnly)),
		":7400,connections=16,role=active":         TCP(":7400", WithConnections(16)),
		"mlx5_0/1,role=standby,sl=3,connections=2": Verbs("mlx5_0", 1, WithRole(Standby), WithConnections(2), WithFabric(Fabric{ServiceLevel: 3})),
	} {
		got, err := ParseBinding(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, setting := range []string{"role", "role=backup", "standby", "role=active,role=standby", "connections=0", "connections=17",
		"connections=-1", "connections=2.5", "connections=99999999999999999999"} {
		_, err := ParseBinding("eth1," + setting)
		require.ErrorIs(t, err, ErrBinding, setting)
	}
	require.ErrorIs(t, TCP(":0", WithRole(3)).Validate(), ErrBinding)
	require.ErrorContains(t, ValidateBindings([]Binding{TCP(":0", WithRole(ContactOnly))}), "every rail is contact-only")
}
