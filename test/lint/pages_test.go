package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The documentation may refer only to things that exist. Its commands and programs are run by test/compat and .ci/run.

var (
	codeBlock   = regexp.MustCompile("(?ms)^```.*?^```")
	codeSpan    = regexp.MustCompile("`([^`\n]+)`")
	sourcePath  = regexp.MustCompile(`^[a-z]\w*/[\w./-]*\.(go|proto|md|yml)$`)
	scriptName  = regexp.MustCompile(`^[a-z][a-z0-9-]*\.txt$`)
	testName    = regexp.MustCompile(`^(Test|Fuzz|Benchmark|Example)[A-Z]\w*$`)
	testFunc    = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark|Example)\w+)\(`)
	goCommand   = regexp.MustCompile(`\bgo (?:run|test|build) (?:-C (\S+) )?\./([\w/]+)`)
	link        = regexp.MustCompile(`\]\(([^)#\s]*)(#[^)]*)?\)`)
	pagePath    = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
)

func pages(files []*source) []*source {
	return only(files, func(s *source) bool { return strings.HasSuffix(s.path, ".md") })
}

// prose returns a page without its code blocks.
func prose(page *source) string { return codeBlock.ReplaceAllString(string(page.text), "") }

// targets returns the set of all files, directories, test names and anchors ("page.md#heading").
func targets(files []*source) map[string]bool {
	have := make(map[string]bool)
	for _, s := range files {
		for p := s.path; p != "."; p = path.Dir(p) {
			have[p] = true
		}
		if s.test {
			for _, m := range testFunc.FindAllSubmatch(s.text, -1) {
				have[string(m[1])] = true
			}
		}
	}
	for _, s := range pages(files) {
		for _, m := range heading.FindAllStringSubmatch(prose(s), -1) {
			have[s.path+"#"+strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
		}
	}
	return have
}

// references returns the targets that a page refers to.
func references(page *source) (list []string) {
	for _, m := range codeSpan.FindAllStringSubmatch(prose(page), -1) {
		switch word := m[1]; {
		case sourcePath.MatchString(word), testName.MatchString(word):
			list = append(list, word)
		case scriptName.MatchString(word):
			list = append(list, "test/sim/script/testdata/"+word)
		}
	}
	for _, m := range goCommand.FindAllStringSubmatch(string(page.text), -1) {
		list = append(list, path.Join(m[1], m[2]))
	}
	for _, m := range link.FindAllStringSubmatch(prose(page), -1) {
		switch {
		case m[1] == "":
			list = append(list, page.path+m[2])
		case !strings.Contains(m[1], "://"):
			list = append(list, path.Join(page.dir(), m[1])+m[2])
		}
	}
	return list
}

func deadReferences(files []*source) (found []finding) {
	have := targets(files)
	for _, page := range pages(files) {
		for _, target := range references(page) {
			if !have[target] {
				found = append(found, finding{page.path, target + " does not exist"})
			}
		}
	}
	return found
}

// deadPagePaths finds the pages and anchors that a comment, a message, an alert or a script names, and that do not exist.
func deadPagePaths(files []*source) (found []finding) {
	have := targets(files)
	for _, s := range only(files, func(s *source) bool { return !s.in("test/lint") }) {
		for _, target := range pagePath.FindAllString(string(s.text), -1) {
			if !have[target] {
				found = append(found, finding{s.path, target + " does not exist"})
			}
		}
	}
	return found
}

func TestCodeRefersToPagesThatExist(t *testing.T) {
	holds(t, deadPagePaths)
	catches(t, deadPagePaths, []snippet{
		{"comment", "rail/x.go", "// See docs/a/y.md.\npackage rail", "docs/a/y.md does not exist"},
		{"alert", "docs/alerts.yml", "runbook: docs/y.md#a-b", "docs/y.md#a-b does not exist"},
	})
}

func TestPagesReferToWhatExists(t *testing.T) { holds(t, deadReferences) }

func TestDeadReferencesAreCaught(t *testing.T) {
	catches(t, deadReferences, []snippet{
		{"valid", "docs/x.md", "# A `b`\n`docs/x.md` [a](../docs/x.md#a-b) [a](#a-b) [a](https://example.org/y)", ""},
		{"file", "docs/x.md", "`rail/y.go`", "rail/y.go does not exist"},
		{"test", "docs/x.md", "`TestGone`", "TestGone does not exist"},
		{"script", "docs/x.md", "`gone.txt`", "gone.txt does not exist"},
		{"link", "docs/x.md", "[a](y.md)", "docs/y.md does not exist"},
		{"anchor", "docs/x.md", "# A\n[a](#b)", "docs/x.md#b does not exist"},
		{"command", "docs/x.md", "```sh\ngo run -C bench ./gone\n```", "bench/gone does not exist"},
	})
	require.NotEmpty(t, pages(tree(t)))
}
