package codec

import (
	"math/big"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
)

// bigPrice is like the decimal types of other modules.
type bigPrice struct {
	units *big.Int
	scale int32
}

func (p bigPrice) MarshalJSON() ([]byte, error) { return p.units.MarshalJSON() }

func (p *bigPrice) UnmarshalJSON(text []byte) error {
	p.units, p.scale = new(big.Int), 0
	return p.units.UnmarshalJSON(text)
}

func BenchmarkCopyOfValuesWithOwnJSON(b *testing.B) {
	prices := make([]bigPrice, 200)
	for i := range prices {
		prices[i].units = big.NewInt(int64(i))
	}
	c := New(actor.NewActorSystem(), nil, map[string]any{"prices": prices})
	b.ReportAllocs()
	for b.Loop() {
		_, err := c.Copy(prices)
		require.NoError(b, err)
	}
}
