package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testPattern matches one alternative of a -run or -skip pattern in a script, such as ^TestHashes$ or ^TestCancel(Before|By).
var testPattern = regexp.MustCompile(`\^(Test[\w\[\]-]*)(?:\(([\w|]+)\))?(\$?)`)

// deadPatterns finds the alternatives that match no test. After a rename, go test would silently run only the other alternatives.
func deadPatterns(files []*source) (found []finding) {
	var tests []string
	for _, s := range only(files, func(s *source) bool { return s.test }) {
		for _, m := range testFunc.FindAllSubmatch(s.text, -1) {
			tests = append(tests, string(m[1]))
		}
	}
	for _, s := range only(files, func(s *source) bool { return s.file == nil && s.in(".ci", "test/lab/rdma") }) {
		for _, m := range testPattern.FindAllStringSubmatch(string(s.text), -1) {
			for alternative := range strings.SplitSeq(m[2], "|") {
				pattern := "^" + m[1] + alternative + m[3]
				if !slices.ContainsFunc(tests, regexp.MustCompile(pattern).MatchString) {
					found = append(found, finding{s.path, pattern + " matches no test"})
				}
			}
		}
	}
	return found
}

func TestScriptsSelectTestsThatExist(t *testing.T) {
	holds(t, deadPatterns)
	catches(t, deadPatterns, []snippet{{"renamed", ".ci/run", "go test -run '^TestGone$'", "^TestGone$ matches no test"}})
}
