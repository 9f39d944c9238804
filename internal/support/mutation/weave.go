package mutation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Mutated code asks switchPackage, which exists only in the overlay, for the active mutant. It reads switchVariable.
const (
	switchPackage  = "internal/support/mutation/on"
	switchVariable = "RAILYARD_MUTANT"
	switchSource   = `package on

import (
	"os"
	"strconv"
)

var active, _ = strconv.Atoi(os.Getenv("` + switchVariable + `"))

// Is reports whether mutant n, counted from 1, is active.
func Is(n int) bool { return active == n }
`
)

var errMisfit = errors.New("the mutant does not fit the source")

// sources maps paths below the module's root to their mutated text.
type sources map[string]string

// site is an edit, its mutant's name and switch expression, and the position of its old text.
type site struct {
	Edit
	name, on string
	at       int
}

// weave applies the mutants that include selects. Mutant i of the list is active when switchVariable is i+1.
func weave(root string, list []Mutant, include func(*Mutant) bool) (sources, error) {
	sites := make(map[string][]site)
	var errs []error
	for i := range list {
		m := &list[i]
		if !include(m) {
			continue
		}
		for _, e := range m.Edits {
			if e.switched() != m.switched() { // it would affect every mutant of the shared build
				errs = append(errs, fmt.Errorf("%w: %s: an edit of %s has no switch", errMisfit, m.Name, e.File))
			}
			sites[e.File] = append(sites[e.File], site{Edit: e, name: m.Name, on: fmt.Sprintf("mutantson.Is(%d)", i+1)})
		}
	}
	woven := make(sources)
	for _, file := range slices.Sorted(maps.Keys(sites)) {
		text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(file)))
		if err == nil {
			woven[file], err = weaveFile(string(text), sites[file])
		}
		errs = append(errs, err)
	}
	return woven, errors.Join(errs...)
}

func weaveOne(root string, m *Mutant) (sources, error) {
	return weave(root, []Mutant{*m}, func(*Mutant) bool { return true })
}

// weaveFile applies all edits of one file.
func weaveFile(text string, sites []site) (string, error) {
	var errs []error
	for i := range sites {
		s := &sites[i]
		if n := strings.Count(text, s.Old); n != 1 {
			errs = append(errs, fmt.Errorf("%w: %s: %s has %d times\n%s", errMisfit, s.name, s.File, n, s.Old))
		}
		s.at = strings.Index(text, s.Old)
	}
	if len(errs) > 0 {
		return "", errors.Join(errs...)
	}
	slices.SortFunc(sites, func(a, b site) int { return cmp.Compare(a.at, b.at) })
	var b strings.Builder
	done := 0
	for i, s := range sites {
		if s.at < done {
			return "", fmt.Errorf("%w: %s and %s change the same text of %s", errMisfit, sites[i-1].name, s.name, s.File)
		}
		b.WriteString(text[done:s.at])
		b.WriteString(strings.NewReplacer("«on»", s.on, "«old»", s.Old).Replace(s.New))
		done = s.at + len(s.Old)
	}
	woven := b.String() + text[done:]
	f, err := parser.ParseFile(token.NewFileSet(), sites[0].File, woven, parser.SkipObjectResolution)
	if err != nil {
		return "", fmt.Errorf("%w: %s does not parse with its mutants: %w", errMisfit, sites[0].File, err)
	}
	if !sites[0].switched() {
		return woven, nil
	}
	at := int(f.Name.End()) - 1 // the import shares the package clause's line, so that line numbers stay
	return woven[:at] + `; import mutantson "railyard/` + switchPackage + `"` + woven[at:], nil
}

// build compiles the command pkg with the mutated sources into a new directory below tmp, and returns the binary's path.
func (woven sources) build(ctx context.Context, root, tmp, pkg string) (string, error) {
	return woven.compile(ctx, root, tmp, pkg, "build")
}

// BuildTest compiles the tests of pkg with all mutants of the list, which must use «on», into a new directory below tmp. It returns the
// binary's path. It serves checkers that are no simulators, since their seeds do not fix a run.
func BuildTest(ctx context.Context, tmp, pkg string, list []Mutant) (string, error) {
	root, err := ModuleRoot()
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(list, func(m Mutant) bool { return !m.switched() }); i >= 0 {
		return "", fmt.Errorf("%w: %s has no switch", errMisfit, list[i].Name)
	}
	woven, err := weave(root, list, (*Mutant).switched)
	if err != nil {
		return "", err
	}
	return woven.compile(ctx, root, tmp, pkg, "test", "-c", "-vet=off")
}

// Environment returns the environment in which such a binary has the mutant with that index.
func Environment(index int) []string {
	return append(os.Environ(), fmt.Sprint(switchVariable, "=", index+1))
}

func (woven sources) compile(ctx context.Context, root, tmp, pkg string, verb ...string) (string, error) {
	dir, err := os.MkdirTemp(tmp, "")
	if err != nil {
		return "", err
	}
	overlay, err := woven.writeOverlay(root, dir)
	if err != nil {
		return "", fmt.Errorf("cannot write the mutated sources: %w", err)
	}
	binary := filepath.Join(dir, "sim")
	cmd := exec.CommandContext(ctx, "go", append(verb, "-overlay", overlay, "-o", binary, ".")...)
	cmd.Dir = filepath.Join(root, pkg) // which may be in a nested module
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s does not build with its mutants: %w\n%s", pkg, err, out)
	}
	return binary, nil
}

// writeOverlay writes the sources into dir, and returns the file for the go command's -overlay flag.
func (woven sources) writeOverlay(root, dir string) (string, error) {
	files := sources{switchPackage + "/on.go": switchSource}
	maps.Copy(files, woven)
	replace := make(map[string]string)
	for file, text := range files {
		name := filepath.Join(dir, strings.ReplaceAll(file, "/", "-"))
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, filepath.FromSlash(file))] = name
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, "overlay.json")
	return name, os.WriteFile(name, text, 0o600)
}
