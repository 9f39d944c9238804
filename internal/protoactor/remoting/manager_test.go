package remoting

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnotherLayoutOfTheManagerIsNoticed(t *testing.T) {
	_, err := findSubscription(reflect.TypeFor[struct{ endpointManager *struct{ endpointSub int } }]())
	require.ErrorContains(t, err, "no field edpManager")
	_, err = findSubscription(reflect.TypeFor[struct{ edpManager *struct{ endpointSub int } }]())
	require.ErrorContains(t, err, "no field endpointSub")
}
