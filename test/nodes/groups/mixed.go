package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/internal/support/release"
)

// store is the group.Store of any release.
type store interface {
	Kind(*actor.Props) *actor.Props
	Pool(*actors.Node) (*actors.Pool, error)
}

// keeper is group.Version.Keep.
type keeper func() (release func(), err error)

// testdata/other.go replaces these in a build that has a second package group.
var (
	otherStore func() store
	// translate converts the messages of the second package to those of the first.
	translate = func(message any) (any, keeper) {
		if v, ok := message.(*group.Version); ok {
			return v, v.Keep
		}
		return message, nil
	}
)

// runMixed runs this program twice with package group of a release beside today's, on today's nodes. Each of the two has the owner once,
// and about half of the members.
func runMixed(name string, args []string) error {
	root, err := release.Root()
	if err != nil {
		return err
	}
	tree, err := os.MkdirTemp("", "groups")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tree)
	if err := release.Unpack(root, name, tree); err != nil {
		return err
	}
	if err := useEnding(filepath.Join(tree, "group/supervise.go")); err != nil {
		return err
	}
	const self = "test/nodes/groups"
	for _, trees := range [][2]string{{root, tree}, {tree, root}} {
		files := map[string]string{self + "/other.go": self + "/testdata/other.go"}
		for _, file := range sources(root) {
			files["group/"+filepath.Base(file)] = "" // it is left out
		}
		for i, dir := range []string{"group", self + "/other"} {
			for _, file := range sources(trees[i]) {
				files[dir+"/"+filepath.Base(file)] = file
			}
		}
		overlay := filepath.Join(tree, "overlay.json")
		text, err := json.Marshal(struct{ Replace map[string]string }{files})
		cmd := exec.Command("go", append([]string{"run", "-overlay", overlay, "./" + self}, args...)...)
		cmd.Dir, cmd.Stdout, cmd.Stderr = root, os.Stdout, os.Stderr
		fmt.Printf("the owner is of %s\n", map[bool]string{true: "this tree", false: name}[trees[0] == root])
		if err := errors.Join(err, os.WriteFile(overlay, text, 0o600), cmd.Run()); err != nil {
			return err
		}
	}
	return nil
}

// useEnding makes the package of v0.13.0 call Node.Ending. It reaches a private method instead, which today's nodes lack.
func useEnding(file string) error {
	source, err := os.ReadFile(file)
	edited := strings.NewReplacer("\t\"railyard/internal/protoactor\"\n", "",
		".ActorSystem().Extensions.Get(protoactor.NodeExtension).(interface{ Ending() bool })", "").Replace(string(source))
	return errors.Join(err, os.WriteFile(file, []byte(edited), 0o600))
}

// sources returns the files of package group in a tree, without its tests.
func sources(tree string) []string {
	files, _ := filepath.Glob(filepath.Join(tree, "group/*.go")) // the pattern is valid
	return slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
}
