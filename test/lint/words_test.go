package lint

import (
	"fmt"
	"strings"
	"testing"
)

// maxManualWords limits the pages of docs outside docs/internals, counted as by wc -w.
const maxManualWords = 30_000

func longManual(files []*source) []finding {
	words := 0
	for _, page := range only(pages(files), func(s *source) bool { return s.in("docs") && !s.in("docs/internals") }) {
		words += len(strings.Fields(string(page.text)))
	}
	if words > maxManualWords {
		return []finding{{"docs", fmt.Sprintf("the manual has %d words, and may have %d", words, maxManualWords)}}
	}
	return nil
}

func TestTheManualStaysShort(t *testing.T) {
	holds(t, longManual)
	catches(t, longManual, []snippet{
		{"at the limit", "docs/x.md", strings.Repeat("word ", maxManualWords), ""},
		{"beyond it", "docs/guides/x.md", strings.Repeat("word ", maxManualWords+1), "has 30001 words"},
		{"internals", "docs/internals/x.md", strings.Repeat("word ", maxManualWords+1), ""},
	})
}
