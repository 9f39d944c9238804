package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/mutation"
)

// arithmetic lists the scheduler's functions whose numbers follow from a definition or a unit.
var arithmetic = []string{"median", "meanAhead", "percent", "megabits", "fromSeconds"}

var timeUnits = []string{"time.Nanosecond", "time.Microsecond", "time.Millisecond", "time.Second", "time.Minute", "time.Hour"}

// bareFactors returns the numbers and durations outside the file's constants and arithmetic, except for a lone 0 or 1.
func bareFactors(file *ast.File) []ast.Expr {
	var found []ast.Expr
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.GenDecl:
			return node.Tok != token.CONST
		case *ast.FuncDecl:
			return node.Recv != nil || !slices.Contains(arithmetic, node.Name.Name)
		case ast.Expr:
			if isBare(node) {
				found = append(found, node)
				return false
			}
		}
		return true
	})
	return found
}

func isBare(expr ast.Expr) bool {
	switch expr := expr.(type) {
	case *ast.BasicLit:
		return isNumber(expr) && !slices.Contains([]string{"0", "0.0", "1", "1.0"}, expr.Value)
	case *ast.BinaryExpr:
		return isNumber(expr.X) && isNumber(expr.Y)
	case *ast.SelectorExpr:
		return slices.Contains(timeUnits, types.ExprString(expr))
	}
	return false
}

func isNumber(expr ast.Expr) bool {
	literal, ok := expr.(*ast.BasicLit)
	return ok && (literal.Kind == token.INT || literal.Kind == token.FLOAT)
}

func TestTheSchedulerHasNoBareFactor(t *testing.T) {
	root, err := mutation.ModuleRoot()
	require.NoError(t, err)
	set := token.NewFileSet()
	files, err := parseScheduler(root, set)
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		for _, factor := range bareFactors(file) {
			t.Errorf("%s: %s needs a constant with its reason, and a row in table.go", set.Position(factor.Pos()), types.ExprString(factor))
		}
	}
}

func TestBareFactorsAreFound(t *testing.T) {
	for source, want := range map[string][]string{
		`func f() { x = y * 3 / 2 }`:              {"3", "2"},
		`func f() { x = 0.7 * limit }`:            {"0.7"},
		`func f() { x = 1 << 20 }`:                {"1 << 20"},
		`func f() { x = y * (1 + 1) }`:            {"1 + 1"},
		`func f() { x = now + time.Second }`:      {"time.Second"},
		`type t struct{ recent [4]int }`:          {"4"},
		`var limit = 16`:                          {"16"},
		`func (p *Path) median() { x = y / 2 }`:   {"2"},
		`func median() { x = y[len(y)/2] }`:       nil,
		`const limit = 16 * time.Second`:          nil,
		`func f() { x, s = max(1-y, 0.0), "16" }`: nil,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p\n"+source, 0)
		require.NoError(t, err)
		var got []string
		for _, factor := range bareFactors(file) {
			got = append(got, types.ExprString(factor))
		}
		assert.Equal(t, want, got, source)
	}
}
