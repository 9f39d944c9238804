package release

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

const (
	raft       = "github.com/hashicorp/raft"
	raftBolt   = "github.com/hashicorp/raft-boltdb/v2"
	raftMetric = "github.com/hashicorp/go-metrics"
	replicator = "examples/replicator"
)

// replaceRaft keeps an unpacked tree off raft v1.8.0, which is not approved for use. If the tree requires that version, its replicator
// becomes a module of its own on v1.7.3, like that of the repository at root.
func replaceRaft(root, tree string) error {
	module, err := os.ReadFile(filepath.Join(tree, "go.mod"))
	if err != nil || !bytes.Contains(module, []byte(raft+" v1.8.0")) {
		return err
	}
	oldSums, errOld := os.ReadFile(filepath.Join(tree, "go.sum"))
	newSums, errNew := os.ReadFile(filepath.Join(root, replicator, "go.sum"))
	if err = errors.Join(errOld, errNew); err != nil {
		return err
	}
	dir := filepath.Join(tree, replicator)
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "go.mod"), module, 0o600),
		os.WriteFile(filepath.Join(dir, "go.sum"), slices.Concat(oldSums, newSums), 0o600),
		editModule(dir, "-module=railyard/"+replicator, "-require=railyard@v0.0.0", "-replace=railyard=../..",
			"-require="+raft+"@v1.7.3", "-require="+raftBolt+"@v2.3.1", "-require="+raftMetric+"@v0.6.1", "-exclude="+raftMetric+"@v0.7.0"),
		editModule(tree, "-droprequire="+raft, "-droprequire="+raftBolt),
	)
}

func editModule(dir string, flags ...string) error {
	edit := exec.Command("go", append([]string{"mod", "edit"}, flags...)...)
	edit.Dir = dir
	if out, err := edit.CombinedOutput(); err != nil {
		return fmt.Errorf("editing %s/go.mod: %w: %s", dir, err, out)
	}
	return nil
}
