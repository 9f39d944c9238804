package codec

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

type forecastRow struct {
	Cells [24]string `json:",omitzero"`
}

// selfEncoded writes nothing of its rows.
type selfEncoded struct{ Rows []forecastRow }

func (selfEncoded) MarshalJSON() ([]byte, error) { return []byte("0"), nil }

// ring omits its cycle.
type ring struct {
	Next *ring `json:",omitzero"`
}

func (*ring) IsZero() bool { return true }

func forecastFor(t *testing.T, message any) uint64 {
	text, err := json.Marshal(message)
	require.NoError(t, err)
	return new(Forecast).Heap(message, len(text))
}

func TestForecastIsNearWhatTheReceiverAllocates(t *testing.T) {
	const rows = 1000
	byName := make(map[string]*forecastRow)
	for i := range rows {
		byName[strconv.Itoa(i)] = new(forecastRow)
	}
	for name, message := range map[string]any{
		"slice":             make([]forecastRow, rows),
		"one row, repeated": slices.Repeat([]*forecastRow{{}}, rows),
		"nested":            &struct{ Tables [][]forecastRow }{slices.Repeat([][]forecastRow{make([]forecastRow, 10)}, rows/10)},
		"map":               byName,
	} {
		require.InEpsilon(t, rows*uint64(reflect.TypeFor[forecastRow]().Size()), forecastFor(t, message), 0.25, name)
	}
}

func TestForecastLeavesOutWhatTheEncoderHasNotRead(t *testing.T) {
	rows, cycle := make([]forecastRow, 1000), new(ring)
	cycle.Next = cycle
	type hidden []forecastRow
	for name, message := range map[string]any{
		"unexported": struct{ rows []forecastRow }{rows},
		"embedded":   struct{ hidden }{rows},
		"excluded": struct {
			Rows []forecastRow `json:"-"`
		}{rows},
		"own encoder": struct{ Inner selfEncoded }{selfEncoded{rows}},
		"cycle":       cycle,
	} {
		require.Less(t, forecastFor(t, message), uint64(100), name)
	}
}

func TestForecastRisesWhenMessagesOfOneSizeBecomeSparse(t *testing.T) {
	const encoded = 32 << 10 // each is measured
	var f Forecast
	require.Less(t, f.Heap(make([]forecastRow, 10), encoded), uint64(encoded))
	require.Greater(t, f.Heap(make([]forecastRow, 10_000), encoded), uint64(100*encoded))
}
