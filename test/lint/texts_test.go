package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"iter"
	"slices"
	"strconv"
)

// This file finds the strings that an expression can be. It goes by names and not by types, so that it covers the files of all platforms.
// Two things with one name can therefore add a string too many, or cause an error.

// scope is a file, and the function in it or nil.
type scope struct {
	*source
	function *ast.FuncDecl
}

// placed is an expression in its scope.
type placed struct {
	scope
	expr ast.Expr
}

// nodesOf yields every node of the files.
func nodesOf(files []*source) iter.Seq2[scope, ast.Node] {
	return func(yield func(scope, ast.Node) bool) {
		for _, s := range files {
			for _, decl := range s.file.Decls {
				function, _ := decl.(*ast.FuncDecl)
				for n := range ast.Preorder(decl) {
					if !yield(scope{s, function}, n) {
						return
					}
				}
			}
		}
	}
}

// lastName returns b for b and a.b, and otherwise "".
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// stringIndex returns the position of a parameter or field of type string, or -1.
func stringIndex(list *ast.FieldList, name string) int {
	i := 0
	for _, field := range list.List {
		if j := slices.IndexFunc(field.Names, func(id *ast.Ident) bool { return id.Name == name }); j >= 0 && lastName(field.Type) == "string" {
			return i + j
		}
		i += max(1, len(field.Names))
	}
	return -1
}

type textFinder struct{ files []*source }

// maxSteps ends the search for a value that is defined by itself.
const maxSteps = 10

// values returns all strings that an expression can be, or an error if one of them is computed.
func (f textFinder) values(p placed, steps int) (texts []string, _ error) {
	var origins []placed
	switch e := p.expr.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return []string{text}, err
	case *ast.BinaryExpr:
		return f.sums(placed{p.scope, e.X}, placed{p.scope, e.Y}, steps)
	case *ast.Ident:
		origins = f.assigned(p.scope, e.Name)
	case *ast.SelectorExpr:
		origins = f.inField(p.scope, e.Sel.Name)
	case *ast.IndexExpr:
		origins = f.inMap(p.scope, lastName(e.X))
	}
	if len(origins) == 0 || steps > maxSteps {
		return nil, fmt.Errorf("%s in %s is not made of constants", types.ExprString(p.expr), p.path)
	}
	for _, origin := range origins {
		more, err := f.values(origin, steps+1)
		if err != nil {
			return nil, err
		}
		texts = append(texts, more...)
	}
	return texts, nil
}

func (f textFinder) sums(left, right placed, steps int) (texts []string, _ error) {
	heads, err := f.values(left, steps)
	if err != nil {
		return nil, err
	}
	tails, err := f.values(right, steps)
	for _, head := range heads {
		for _, tail := range tails {
			texts = append(texts, head+tail)
		}
	}
	return texts, err
}

// seeing returns the files that can use a name of the scope's package.
func (f textFinder) seeing(at scope, name string) []*source {
	return only(f.files, func(s *source) bool { return token.IsExported(name) || s.dir() == at.dir() })
}

// assignedBy returns what a node assigns to the targets that match. Anything but a plain assignment yields an ast.BadExpr.
func assignedBy(at scope, n ast.Node, matches func(target ast.Expr) bool) (origins []placed) {
	var targets, values []ast.Expr
	switch n := n.(type) {
	case *ast.AssignStmt:
		targets = n.Lhs
		if n.Tok == token.ASSIGN || n.Tok == token.DEFINE {
			values = n.Rhs
		}
	case *ast.ValueSpec:
		values = n.Values
		for _, id := range n.Names {
			targets = append(targets, id)
		}
	}
	for i, target := range targets {
		switch {
		case !matches(target):
		case len(values) == len(targets):
			origins = append(origins, placed{at, values[i]})
		default:
			origins = append(origins, placed{at, new(ast.BadExpr)})
		}
	}
	return origins
}

// assigned returns the origins of a parameter, a variable or a constant.
func (f textFinder) assigned(use scope, name string) []placed {
	matches := func(target ast.Expr) bool {
		id, ok := target.(*ast.Ident)
		return ok && id.Name == name
	}
	var local, global []placed
	for at, n := range nodesOf(only(f.files, func(s *source) bool { return s.dir() == use.dir() })) {
		switch at.function {
		case nil:
			global = append(global, assignedBy(at, n, matches)...)
		case use.function:
			local = append(local, assignedBy(at, n, matches)...)
		}
	}
	if local = append(local, f.arguments(use, name)...); len(local) > 0 {
		return local
	}
	return global
}

// arguments returns what the callers of the scope's function pass for a parameter.
func (f textFinder) arguments(callee scope, parameter string) (origins []placed) {
	if callee.function == nil {
		return nil
	}
	name, i := callee.function.Name.Name, stringIndex(callee.function.Type.Params, parameter)
	if i < 0 {
		return nil
	}
	for at, n := range nodesOf(f.seeing(callee, name)) {
		if call, ok := n.(*ast.CallExpr); ok && lastName(call.Fun) == name && i < len(call.Args) {
			origins = append(origins, placed{at, call.Args[i]})
		}
	}
	return origins
}

// inField returns what literals and assignments put into the string fields with a name.
func (f textFinder) inField(use scope, name string) (origins []placed) {
	files := f.seeing(use, name)
	index := make(map[string]int) // of the field, by the name of its struct
	for _, n := range nodesOf(files) {
		if spec, ok := n.(*ast.TypeSpec); ok {
			if of, ok := spec.Type.(*ast.StructType); ok && stringIndex(of.Fields, name) >= 0 {
				index[spec.Name.Name] = stringIndex(of.Fields, name)
			}
		}
	}
	matches := func(target ast.Expr) bool {
		field, ok := target.(*ast.SelectorExpr)
		return ok && field.Sel.Name == name
	}
	for at, n := range nodesOf(files) {
		origins = append(origins, assignedBy(at, n, matches)...)
		literal, ok := n.(*ast.CompositeLit)
		if !ok {
			continue
		}
		position, has := index[lastName(literal.Type)]
		for i, element := range literal.Elts {
			switch pair, named := element.(*ast.KeyValueExpr); {
			case has && named && lastName(pair.Key) == name:
				origins = append(origins, placed{at, pair.Value})
			case has && !named && i == position:
				origins = append(origins, placed{at, element})
			}
		}
	}
	return origins
}

// inMap returns the values in the literal of a map.
func (f textFinder) inMap(use scope, name string) (origins []placed) {
	for _, origin := range f.assigned(use, name) {
		literal, ok := origin.expr.(*ast.CompositeLit)
		if !ok {
			return nil
		}
		for _, element := range literal.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				element = pair.Value
			}
			origins = append(origins, placed{origin.scope, element})
		}
	}
	return origins
}
