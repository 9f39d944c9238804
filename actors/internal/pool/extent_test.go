package pool

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// The model is a map of the pages: '.' is free.
func TestSetAgreesWithAMapOfPages(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pages := rapid.IntRange(1, 300).Draw(t, "pages")
		s, model := newExtentSet(pages), []byte(strings.Repeat(".", pages))
		var taken []Extent
		t.Repeat(map[string]func(*rapid.T){
			"take": func(t *rapid.T) {
				n := rapid.IntRange(1, pages+5).Draw(t, "n")
				run := strings.Repeat(".", n)
				e, ok := s.Take(n)
				require.Equal(t, strings.Contains(string(model), run), ok, "%d pages of %s", n, model)
				if ok {
					require.Equal(t, run, string(model[e.Start:e.End()]))
					copy(model[e.Start:], strings.Repeat("x", n))
					taken = append(taken, e)
				}
			},
			"put": func(t *rapid.T) {
				if len(taken) == 0 {
					t.Skip()
				}
				i := rapid.IntRange(0, len(taken)-1).Draw(t, "i")
				s.Put(taken[i])
				copy(model[taken[i].Start:], strings.Repeat(".", taken[i].Len))
				taken = slices.Delete(taken, i, i+1)
			},
		})
		for _, e := range taken {
			s.Put(e)
		}
		_, whole := s.Take(pages)
		require.True(t, whole)
	})
}
