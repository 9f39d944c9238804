package codec

import (
	"encoding/json"
	"math/big"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

type (
	stamped struct {
		time.Time
		Name string
	}
	date     struct{ time.Time }
	optional struct {
		time.Time
		Valid bool
	}
	timed[T any] struct {
		time.Time
		Value T
	}
	payment struct{ Amount big.Int }
)

func (o optional) MarshalJSON() ([]byte, error) { return json.Marshal([]any{o.Time, o.Valid}) }

func (t *timed[T]) MarshalJSON() ([]byte, error) { return json.Marshal([]any{t.Time, t.Value}) }

func TestJSONCheckFindsFieldsThatAnEncoderLeavesOut(t *testing.T) {
	for _, c := range []struct {
		sample any
		fault  string
	}{
		{stamped{}, "stamped.Name, since the embedded time.Time"},
		{&struct{ Events []stamped }{}, "Events.Name"},
		{&struct{ stamped }{}, "stamped.Name"},
		{&struct {
			*netip.Addr
			Port int
		}{}, "Port"},
		{payment{}, "Amount, since only *big.Int"},
		{&struct{ ByName map[string]payment }{}, "ByName.Amount"},
		{[1]payment{}, "Amount"},
		{date{}, ""},
		{optional{}, ""},
		{&struct{ optional }{}, ""},
		{&timed[int]{}, ""},
		{&payment{}, ""},
		{[]payment{}, ""},
		{struct{ *payment }{}, ""},
		{map[string]*big.Int{}, ""},
		{struct{ Raw json.RawMessage }{}, ""},
	} {
		if err := CheckJSON(reflect.TypeOf(c.sample)); c.fault == "" {
			assert.NoError(t, err, "%T", c.sample)
		} else {
			assert.ErrorContains(t, err, c.fault, "%T", c.sample)
		}
	}
}
