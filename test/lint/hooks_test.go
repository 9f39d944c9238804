package lint

import (
	"go/ast"
	"testing"
)

// oneHookEach lets init functions set one variable of each other package. Such variables let packages reach each other without exporting
// anything, but they hide dependencies.
func oneHookEach(files []*source) (found []finding) {
	hooks := make(map[string]string) // by package
	for _, s := range production(files) {
		for _, hook := range setByInit(s.file) {
			pkg := hook.X.(*ast.Ident).Name
			if first, ok := hooks[pkg]; ok {
				found = append(found, finding{s.at(hook.Pos()), "init sets " + pkg + "." + first + " already; add a method to that"})
			} else {
				hooks[pkg] = hook.Sel.Name
			}
		}
	}
	return found
}

// setByInit returns the assignments of the form pkg.Name = value at the top level of a file's init functions.
func setByInit(file *ast.File) (hooks []*ast.SelectorExpr) {
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Name.Name != "init" || f.Recv != nil {
			continue
		}
		for _, statement := range f.Body.List {
			assignment, ok := statement.(*ast.AssignStmt)
			if !ok {
				continue
			}
			for _, target := range assignment.Lhs {
				if hook, ok := target.(*ast.SelectorExpr); ok && hook.Sel.IsExported() {
					if _, plain := hook.X.(*ast.Ident); plain {
						hooks = append(hooks, hook)
					}
				}
			}
		}
	}
	return hooks
}

func TestInitSetsOneVariableOfEachPackage(t *testing.T) {
	holds(t, oneHookEach)
	catches(t, oneHookEach, []snippet{
		{"one each", "rail/x.go", "package rail\nfunc init() {\na.Of = f\nb.Of = f\n}", ""},
		{"two", "rail/x.go", "package rail\nfunc init() {\na.Of = f\na.Other = f\n}", "a.Of already"},
	})
}
