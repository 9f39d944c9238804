package remoting

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

//nolint:unused // only reflection reads the fields
func TestAnotherLayoutOfTheManagerIsNoticed(t *testing.T) {
	type manager struct{ endpointSub int }
	_, err := findSubscription(reflect.TypeFor[struct{ endpointManager *manager }]())
	require.ErrorContains(t, err, "no field edpManager")
	_, err = findSubscription(reflect.TypeFor[struct{ edpManager *manager }]())
	require.ErrorContains(t, err, "no field endpointSub")
}
