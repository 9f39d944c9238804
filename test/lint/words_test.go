package lint

import (
	"fmt"
	"strings"
	"testing"
)

// maxManualWords limits README.md and the pages of docs outside docs/internals together, counted as by wc -w.
const maxManualWords = 25_000

func longManual(files []*source) []finding {
	words := 0
	inManual := func(s *source) bool { return s.path == "README.md" || s.in("docs") && !s.in("docs/internals") }
	for _, page := range only(pages(files), inManual) {
		words += len(strings.Fields(string(page.text)))
	}
	if words > maxManualWords {
		return []finding{{"docs", fmt.Sprintf("the manual and the README have %d words, and may have %d", words, maxManualWords)}}
	}
	return nil
}

func TestTheManualStaysShort(t *testing.T) {
	holds(t, longManual)
	catches(t, longManual, []snippet{
		{"at the limit", "docs/x.md", strings.Repeat("word ", maxManualWords), ""},
		{"beyond it", "docs/guides/x.md", strings.Repeat("word ", maxManualWords+1), "have 25001 words"},
		{"the README", "README.md", strings.Repeat("word ", maxManualWords+1), "have 25001 words"},
		{"internals", "docs/internals/x.md", strings.Repeat("word ", maxManualWords+1), ""},
	})
}
