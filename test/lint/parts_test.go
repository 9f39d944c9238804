package lint

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// A part is an unexported struct type that an owner has as a field, by value or by pointer, and that is declared in the owner's package.
// Only a part's own methods, and functions that return a new one, may change it. That keeps each invariant in one place.
//
// A change is an assignment, an increment, a write to a map or slice element, delete, clear, copy, taking a field's address, or calling a
// method that changes a field (queue.items.push). Replacing a whole part is allowed where its owner is built.
//
// The rule does not follow aliases: a map, slice or pointer that was read from a part can be written through. Test files are exempt.

// owner names the structs of one package whose parts are checked.
type owner struct {
	dir   string
	types []string
}

var owners = []owner{
	{dir: "endpoint/session", types: []string{"Generation", "Session"}},
	{dir: "endpoint", types: []string{"Endpoint"}},
}

// partChecker finds outside changes to the parts of one package.
type partChecker struct {
	info     *types.Info
	pkg      *types.Package
	owners   map[*types.TypeName]bool
	parts    map[*types.TypeName]bool
	mutators map[*types.Func]bool // the package's methods that change their receiver
}

// named returns the declaration of t or of what t points to, or nil if that has no name.
func named(t types.Type) *types.TypeName {
	if p, ok := types.Unalias(t).(*types.Pointer); ok {
		t = p.Elem()
	}
	if n, ok := types.Unalias(t).(*types.Named); ok {
		return n.Origin().Obj()
	}
	return nil
}

func isPointer(t types.Type) bool {
	_, ok := t.Underlying().(*types.Pointer)
	return ok
}

func (c *partChecker) discover(t *testing.T, names []string) {
	for _, name := range names {
		obj, ok := c.pkg.Scope().Lookup(name).(*types.TypeName)
		require.True(t, ok, "package %s has no type %s", c.pkg.Path(), name)
		c.owners[obj] = true
		for field := range obj.Type().Underlying().(*types.Struct).Fields() {
			part := named(field.Type())
			if part == nil || part.Pkg() != c.pkg || part.Exported() {
				continue
			}
			if _, ok := part.Type().Underlying().(*types.Struct); ok {
				c.parts[part] = true
			}
		}
	}
	require.NotEmpty(t, c.parts, "%v have no parts", names)
}

// changes calls visit with each expression that body changes. replaced is set if the expression is assigned as a whole.
func (c *partChecker) changes(body ast.Node, visit func(e ast.Expr, replaced bool)) {
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for _, e := range n.Lhs {
				visit(e, true)
			}
		case *ast.RangeStmt:
			for _, e := range []ast.Expr{n.Key, n.Value} {
				if e != nil {
					visit(e, true)
				}
			}
		case *ast.IncDecStmt:
			visit(n.X, true)
		case *ast.UnaryExpr:
			if n.Op == token.AND {
				visit(n.X, false)
			}
		case *ast.CallExpr:
			id, _ := n.Fun.(*ast.Ident)
			if b, ok := c.info.Uses[id].(*types.Builtin); ok && slices.Contains([]string{"delete", "clear", "copy"}, b.Name()) {
				visit(n.Args[0], false)
			}
		case *ast.SelectorExpr:
			if c.changesReceiver(c.info.Selections[n]) {
				visit(n.X, false)
			}
		}
		return true
	})
}

// changesReceiver reports whether sel is a method that changes the value it is called on. A call through a pointer changes only what that
// points to. The source of other packages is not read, so their pointer methods count as changes unless the name is that of a getter.
func (c *partChecker) changesReceiver(sel *types.Selection) bool {
	if sel == nil || sel.Kind() != types.MethodVal || isPointer(sel.Recv()) {
		return false
	}
	method := sel.Obj().(*types.Func).Origin()
	if method.Pkg() == c.pkg {
		return c.mutators[method]
	}
	return isPointer(method.Signature().Recv().Type()) && method.Name() != "Load" && method.Name() != "Len"
}

// path returns e and the expressions that contain its memory, innermost first: for a.b[i].c that is a.b[i].c, a.b[i], a.b and a.
// It ends at a pointer.
func (c *partChecker) path(e ast.Expr) []ast.Expr {
	path := []ast.Expr{ast.Unparen(e)}
	for {
		var outer ast.Expr
		switch e := path[len(path)-1].(type) {
		case *ast.SelectorExpr:
			if c.info.Selections[e] != nil {
				outer = e.X
			}
		case *ast.IndexExpr:
			outer = e.X
		case *ast.SliceExpr:
			outer = e.X
		case *ast.StarExpr:
			outer = e.X
		}
		if outer == nil {
			return path
		}
		path = append(path, ast.Unparen(outer))
		if isPointer(c.info.TypeOf(outer)) {
			return path
		}
	}
}

// findMutators fills c.mutators. It repeats until nothing is added, because a method may change its receiver by calling another.
func (c *partChecker) findMutators(funcs []*ast.FuncDecl) {
	for before := -1; before != len(c.mutators); {
		before = len(c.mutators)
		for _, decl := range funcs {
			method := c.info.Defs[decl.Name].(*types.Func)
			if recv := method.Signature().Recv(); recv != nil && c.mutates(decl.Body, recv) {
				c.mutators[method] = true
			}
		}
	}
}

func (c *partChecker) mutates(body ast.Node, recv *types.Var) (found bool) {
	if _, isStruct := recv.Type().Underlying().(*types.Struct); isStruct {
		return false // the method has a copy
	}
	isReceiver := func(e ast.Expr) bool {
		id, ok := e.(*ast.Ident)
		return ok && c.info.Uses[id] == recv
	}
	c.changes(body, func(e ast.Expr, _ bool) {
		path := c.path(e)
		found = found || len(path) > 1 && isReceiver(path[len(path)-1])
	})
	ast.Inspect(body, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && isReceiver(sel.X) {
			method, ok := c.info.Uses[sel.Sel].(*types.Func)
			found = found || ok && c.mutators[method.Origin()]
		}
		return true
	})
	return found
}

// builds reports whether fn returns the type. For a part, it must be a plain function: a method that returns one is an accessor.
func (c *partChecker) builds(fn *types.Func, t *types.TypeName) bool {
	if fn.Signature().Recv() != nil && !c.owners[t] {
		return false
	}
	for result := range fn.Signature().Results().Variables() {
		if named(result.Type()) == t {
			return true
		}
	}
	return false
}

// trespass returns the part that fn may not change and that e belongs to, or nil.
func (c *partChecker) trespass(fn *types.Func, e ast.Expr, replaced bool) *types.TypeName {
	path := c.path(e)
	containers := path[1:]
	if replaced && len(path) > 1 {
		_, overwritten := path[0].(*ast.StarExpr)
		holder := named(c.info.TypeOf(path[1]))
		if !overwritten && c.owners[holder] && !c.builds(fn, holder) {
			containers = path
		}
	}
	for _, x := range containers {
		part := named(c.info.TypeOf(x))
		if !c.parts[part] || c.builds(fn, part) {
			continue
		}
		if recv := fn.Signature().Recv(); recv == nil || named(recv.Type()) != part {
			return part
		}
	}
	return nil
}

// outsideChanges type-checks the files of one package and returns the changes that break the rule for the parts of the named types.
func outsideChanges(t *testing.T, files []*source, imports types.Importer, names []string) (found []finding) {
	t.Helper()
	c := &partChecker{
		owners: map[*types.TypeName]bool{}, parts: map[*types.TypeName]bool{}, mutators: map[*types.Func]bool{},
		info: &types.Info{
			Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
			Selections: map[*ast.SelectorExpr]*types.Selection{},
		},
	}
	fset := token.NewFileSet()
	var syntax []*ast.File
	var funcs []*ast.FuncDecl
	for _, s := range files {
		file, err := parser.ParseFile(fset, s.path, s.text, parser.SkipObjectResolution)
		require.NoError(t, err)
		syntax = append(syntax, file)
		for _, decl := range file.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && fn.Body != nil {
				funcs = append(funcs, fn)
			}
		}
	}
	var err error
	c.pkg, err = (&types.Config{Importer: imports}).Check(module+"/"+files[0].dir(), fset, syntax, c.info)
	require.NoError(t, err)
	c.discover(t, names)
	c.findMutators(funcs)
	for _, decl := range funcs {
		c.changes(decl.Body, func(e ast.Expr, replaced bool) {
			if part := c.trespass(c.info.Defs[decl.Name].(*types.Func), e, replaced); part != nil {
				at := fset.Position(e.Pos())
				found = append(found, finding{fmt.Sprintf("%s:%d", at.Filename, at.Line),
					fmt.Sprintf("%s changes %s: only methods of %s may", decl.Name.Name, types.ExprString(e), part.Name())})
			}
		})
	}
	return found
}

func TestPartsOwnTheirState(t *testing.T) {
	for _, o := range owners {
		t.Run(o.types[len(o.types)-1], func(t *testing.T) {
			files := only(production(tree(t)), func(s *source) bool {
				if s.dir() != o.dir {
					return false
				}
				built, err := build.Default.MatchFile(root(t), s.path)
				require.NoError(t, err)
				return built
			})
			for _, f := range outsideChanges(t, files, exported(t, "./"+o.dir), o.types) {
				t.Errorf("%s: %s", f.where, f.what)
			}
		})
	}
}

func TestPartsRuleCatchesOutsideChanges(t *testing.T) {
	const prelude = `package x
type Owner struct { p part; ptr *other; Config Config; n int }
type Config struct{ N int }
type part struct { n int; m map[int]int; s []int; q queue[int]; inner struct{ n int }; record *Config }
type other struct{ n int }
type queue[T any] struct{ s []T }
func (q *queue[T]) push(v T) { q.s = append(q.s, v) }
func (q *queue[T]) pushTwice(v T) { q.push(v); q.push(v) }
func (q *queue[T]) size() int { return len(q.s) }
func (p *part) grow() { p.n++; p.q.push(1); *p = part{} }
`
	method := func(body string) string { return prelude + "func (o *Owner) f() { " + body + " }" }
	const file, caught = "x/x.go", "only methods of part may"
	catches(t, func(files []*source) []finding {
		return outsideChanges(t, files, nil, []string{"Owner"})
	}, []snippet{
		{"assignment", file, method("o.p.n = 1"), "f changes o.p.n: " + caught},
		{"increment", file, method("o.p.n++"), caught},
		{"range variable", file, method("for o.p.n = range 3 {}"), caught},
		{"through a local pointer", file, method("p := &o.p; p.n += 2"), caught},
		{"nested field", file, method("o.p.inner.n = 1"), caught},
		{"address of a field", file, method("_ = &o.p.n"), caught},
		{"map element", file, method("o.p.m[1] = 1"), caught},
		{"slice element", file, method("o.p.s[0]--"), caught},
		{"delete", file, method("delete(o.p.m, 1)"), caught},
		{"clear", file, method("clear(o.p.s[1:])"), caught},
		{"copy", file, method("copy(o.p.s, []int{1})"), caught},
		{"mutating method of a field", file, method("o.p.q.push(1)"), caught},
		{"indirectly mutating method", file, method("o.p.q.pushTwice(1)"), caught},
		{"replaced part", file, method("o.p = part{}"), caught},
		{"overwritten part", file, method("*o.ptr = other{}"), "only methods of other may"},
		{"part held by pointer", file, method("o.ptr.n = 1"), "only methods of other may"},
		{"in a closure", file, method("func() { o.p.n = 1 }()"), caught},
		{"by another part", file, prelude + "func (*other) f(p *part) { p.n = 1 }", caught},
		{"by an accessor", file, prelude + "func (o *Owner) f() *part { o.p.n++; return &o.p }", caught},
		{"own method", file, method("o.p.grow()"), ""},
		{"reads", file, method("_ = o.p.n + o.p.q.size() + o.p.m[1]"), ""},
		{"owner's plain fields", file, method("o.n++; o.Config.N = 1"), ""},
		{"record that a part points to", file, method("o.p.record.N = 1"), ""},
		{"part's constructor", file, prelude + "func newPart() *part { p := new(part); p.n = 1; return p }", ""},
		{"owner's constructor", file, prelude + "func New() *Owner { o := new(Owner); o.p = part{n: 1}; return o }", ""},
	})
}
