package lint

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func pageAt(t *testing.T, path string) *source {
	found := only(tree(t), func(s *source) bool { return s.path == path })
	require.Len(t, found, 1, path)
	return found[0]
}

func TestEveryPageIsInAnIndex(t *testing.T) {
	listed := make(map[string]bool)
	for _, index := range []string{"docs/README.md", "docs/internals/README.md", "docs/internals/decisions/README.md"} {
		for _, target := range references(pageAt(t, index)) {
			listed[target] = true
		}
	}
	for _, page := range pages(tree(t)) {
		assert.True(t, listed[page.path] || !page.in("docs"), "no index links to %s", page.path)
	}
}

func TestTheReadmeQuotesTheMeasuredRatios(t *testing.T) {
	measured := prose(pageAt(t, "docs/reference/performance.md"))
	quoted := regexp.MustCompile(`\| ([\d.]+) × \|`).FindAllStringSubmatch(prose(pageAt(t, "README.md")), -1)
	require.NotEmpty(t, quoted)
	for _, ratio := range quoted {
		assert.True(t, strings.Contains(measured, "| "+ratio[1]+" ("), "docs/reference/performance.md has no ratio of %s", ratio[1])
	}
}
