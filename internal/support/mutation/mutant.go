package mutation

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Mutant is one deliberate bug.
type Mutant struct {
	Name string
	// Rule is the rule or guarantee that it breaks, and Bug describes how. Both are only printed.
	Rule, Bug string
	// Simulator is the package of the command that must catch it, such as "./test/sim". Command is its subcommand, if any, and Args are
	// its further arguments.
	Simulator, Command string
	Args               []string
	Edits              []Edit
}

// Edit replaces Old, which must occur exactly once in File, by New. File is relative to the module's root.
//
// In New, «old» stands for Old, and «on» for a boolean expression that is true while the mutant is active. When it is false, New must
// behave like Old. All mutants that use «on» share one build; each of the others needs its own, which is slower.
type Edit struct{ File, Old, New string }

func (e Edit) switched() bool { return strings.Contains(e.New, "«on»") }

func (m *Mutant) switched() bool { return slices.ContainsFunc(m.Edits, Edit.switched) }

// Check reports the mutants that no longer fit the source of the module at root.
func Check(root string, list []Mutant) error {
	_, err := weave(root, list, (*Mutant).switched)
	errs := []error{err}
	for i := range list {
		if !list[i].switched() {
			_, err := weaveOne(root, &list[i])
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// ModuleRoot returns the directory of the railyard module that contains the working directory.
func ModuleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(text), "module railyard\n") {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("no go.mod of railyard here or above: run it inside the repository")
		}
		dir = parent
	}
}
