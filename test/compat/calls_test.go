package compat

import (
	"path/filepath"
	"slices"
	"testing"
)

// Each new call to an older peer works, or returns rma.ErrUnsupported. The caller exits with the reason if one does not.
func TestCallsToOldPeers(t *testing.T) {
	forEachRelease(t, func(t *testing.T, release *tree) {
		caller := current.build(t, "./test/compat/testdata/caller/main.go") // first, because a started process has a time limit
		old := start(t, ".", release.build(t, "peer"), "127.0.0.1:0")
		t.Log(run(t, current.dir, caller, old.ask("address")))
	})
}

// A caller of any release learns at once that an overloaded actor has not run its request.
func TestOldCallersOfAnOverloadedActor(t *testing.T) {
	forEachRelease(t, func(t *testing.T, release *tree) {
		caller := release.build(t, filepath.Join(current.dir, "test/compat/testdata/refused/refused.go"))
		server := start(t, ".", current.build(t, "./test/compat/testdata/overloaded/overloaded.go"))
		arguments := []string{caller, server.ask("address")}
		if slices.Contains(releasesFrom("v0.11.0"), release) { // the first with ErrOverloaded
			arguments = append(arguments, "the actor is overloaded")
		}
		t.Log(run(t, release.dir, arguments...))
		server.ask("still running")
	})
}
