package compat

import (
	"path/filepath"
	"testing"
)

// Each call to a peer of the last release works. The caller exits with the reason if one does not.
func TestCallsToOldPeers(t *testing.T) {
	t.Parallel()
	caller := current.build(t, "./test/compat/testdata/caller/main.go") // first, because a started process has a time limit
	old := start(t, ".", last.build(t, "peer"), "127.0.0.1:0")
	t.Log(run(t, current.dir, caller, old.ask("address")))
}

// A caller of the last release learns at once that an overloaded actor has not run its request.
func TestOldCallersOfAnOverloadedActor(t *testing.T) {
	t.Parallel()
	caller := last.build(t, filepath.Join(current.dir, "test/compat/testdata/refused/refused.go"))
	server := start(t, ".", current.build(t, "./test/compat/testdata/overloaded/overloaded.go"))
	t.Log(run(t, last.dir, caller, server.ask("address")))
	server.ask("still running")
}
