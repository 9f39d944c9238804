package figure

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOutsideAReportALimitDecides(t *testing.T) {
	t.Setenv(Variable, "")
	assert.True(t, Figure{Value: 2, Limit: 2}.Check())
	assert.False(t, Figure{Value: 3, Limit: 2}.Check())
	assert.True(t, Figure{Value: 3}.Check())
	assert.True(t, Figure{Value: 2, Limit: 2, Rate: true}.Check())
	assert.False(t, Figure{Value: 1, Limit: 2, Rate: true}.Check())
}

func TestMarks(t *testing.T) {
	runs := func(f Figure, values []float64) (list []Figure) {
		for _, value := range values {
			f.Name, f.Value = "x", value
			list = append(list, f)
		}
		return list
	}
	for name, c := range map[string]struct {
		kind          Figure
		before, after []float64
		marks         string
	}{
		"a cost 14 % higher":     {Figure{}, []float64{100}, []float64{114}, ""},
		"a cost 15 % higher":     {Figure{}, []float64{100}, []float64{115}, "WORSE"},
		"a lower cost":           {Figure{}, []float64{100}, []float64{50}, ""},
		"a rate 15 % lower":      {Figure{Rate: true}, []float64{100}, []float64{85}, "WORSE"},
		"a higher rate":          {Figure{Rate: true}, []float64{100}, []float64{200}, ""},
		"a rate of 0":            {Figure{Rate: true}, []float64{100}, []float64{0}, "WORSE"},
		"no cost":                {Figure{}, []float64{0}, []float64{0}, ""},
		"noise":                  {Figure{Noise: 5}, []float64{1}, []float64{5}, ""},
		"one bad run":            {Figure{Limit: 150}, []float64{100, 100, 100}, []float64{100, 200, 100}, ""},
		"two bad runs":           {Figure{Limit: 150}, []float64{100, 100, 100}, []float64{200, 200, 100}, "WORSE MISS"},
		"both miss the limit":    {Figure{Limit: 50}, []float64{100}, []float64{100}, "MISS"},
		"only the old build":     {Figure{}, []float64{100}, nil, "MISS"},
		"only the new build":     {Figure{}, nil, []float64{100}, ""},
		"the machine has slowed": {Figure{}, []float64{100, 200, 200}, []float64{100, 200, 200}, ""},
	} {
		marks, _, _ := strings.Cut(Row{runs(c.kind, c.before), runs(c.kind, c.after)}.String(), " x ")
		assert.Equal(t, c.marks, strings.TrimSpace(marks), name)
	}
}
