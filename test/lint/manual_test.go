package lint

import (
	"path"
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

// The example's own test runs it, and test/compat runs the README's block in installed modules.
func TestTheReadmeBeginsWithItsExample(t *testing.T) {
	const firstScreen = 45 // lines
	_, example, _ := strings.Cut(string(pageAt(t, "examples/minimal/main.go").text), "\npackage main\n")
	block := "```go\npackage main\n" + example + "```\n"
	before, _, found := strings.Cut(string(pageAt(t, "README.md").text), block)
	require.True(t, found, "README.md does not show examples/minimal/main.go")
	assert.LessOrEqual(t, strings.Count(before+block, "\n"), firstScreen)
}

func TestTheManualListsEveryEvent(t *testing.T) {
	kinds := eventKinds(tree(t))
	require.NotEmpty(t, kinds)
	assert.ElementsMatch(t, kinds, rows(prose(pageAt(t, "docs/reference/events.md")), "events"))
}

// A reader of a guide should reach an example with one click.
func TestTheGuidesLinkToTheirExamples(t *testing.T) {
	mention := regexp.MustCompile("`(Example[A-Z]\\w*)`(?:\\]\\(([^)]+)\\))?")
	count := 0
	for _, page := range only(pages(tree(t)), func(s *source) bool { return s.in("docs/guides") }) {
		for _, m := range mention.FindAllStringSubmatch(prose(page), -1) {
			name, file := m[1], m[2]
			require.NotEmpty(t, file, "%s: %s is not a link", page.path, name)
			target := pageAt(t, path.Join(page.dir(), file))
			assert.True(t, strings.Contains(string(target.text), "\nfunc "+name+"("), "%s: %s is not in %s", page.path, name, file)
			count++
		}
	}
	require.Positive(t, count)
}
