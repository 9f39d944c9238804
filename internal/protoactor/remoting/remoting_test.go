package remoting

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/stretchr/testify/require"
)

func TestPrivateFieldsAreFound(t *testing.T) { require.NoError(t, Check()) }

func TestJSONIsProtoactorsOwnType(t *testing.T) {
	m, err := remote.Deserialize([]byte(`{"n":1}`), "shop.Order", 1)
	require.NoError(t, err)
	encoded, encodedName, err := remote.Serialize(m, 1)
	require.NoError(t, err)
	name, text, ok := AsJSON(m)
	require.True(t, ok)
	require.Equal(t, []string{"shop.Order", `{"n":1}`, "shop.Order", `{"n":1}`}, []string{name, text, encodedName, string(encoded)})
	_, _, ok = AsJSON(&actor.PID{})
	require.False(t, ok)
}
