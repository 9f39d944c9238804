package lint

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// apiName matches a qualified name at the start of a code span.
var apiName = regexp.MustCompile("`((?:actors|rma|rail|endpoint|supervision|metrics|Config|Node|Endpoint|Region|Op)\\.[A-Z]\\w*)")

// api returns the library's names as "package.Name", its methods as "Type.Method", and the fields of actors.Config as "Config.Field".
func api(files []*source) map[string]bool {
	names := make(map[string]bool)
	for _, field := range fields(files, "actors/config.go", "Config") {
		names["Config."+field] = true
	}
	for _, s := range production(files) {
		if _, ok := library[s.dir()]; !ok {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				names[functionName(n)], names[s.dir()+"."+functionName(n)] = true, true
				return false
			case *ast.TypeSpec:
				names[s.dir()+"."+n.Name.Name] = true
			case *ast.ValueSpec:
				for _, id := range n.Names {
					names[s.dir()+"."+id.Name] = true
				}
			}
			return true
		})
	}
	return names
}

func unknownNames(files []*source) (found []finding) {
	names := api(files)
	for _, page := range pages(files) {
		for _, m := range apiName.FindAllStringSubmatch(prose(page), -1) {
			if !names[m[1]] {
				found = append(found, finding{page.path, m[1] + " does not exist"})
			}
		}
	}
	return found
}

func TestPagesUseRealNames(t *testing.T) {
	holds(t, unknownNames)
	catches(t, unknownNames, []snippet{{"setting", "docs/x.md", "set `Config.Gone`", "Config.Gone does not exist"}})
}

func TestErrorReferenceIsComplete(t *testing.T) {
	page := only(tree(t), func(s *source) bool { return s.path == "docs/reference/errors.md" })[0]
	sentinel := regexp.MustCompile(`^(actors|rma)\.Err[A-Z]`)
	for name := range api(tree(t)) {
		if sentinel.MatchString(name) && name != "rma.ErrAccess" { // only transports see that one
			assert.True(t, strings.Contains(prose(page), "`"+name+"`"), "docs/reference/errors.md lacks %s", name)
		}
	}
}
