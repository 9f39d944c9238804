package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// record holds the outcomes of seeds, by phase.
type record map[uint64][]outcome

// releaseRecord runs the seeds with the library of an earlier commit, unless the directory o.cache has their outcomes.
func releaseRecord(commit string, o options) (record, error) {
	known, file := record{}, filepath.Join(o.cache, fmt.Sprintf("%s-%s-%s-%v.json", commit, o.networks, o.load, o.window))
	if o.cache != "" {
		if text, err := os.ReadFile(file); err == nil {
			if err := json.Unmarshal(text, &known); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	from, end := o.from, o.from+o.seeds
	for from < end && known[from] != nil {
		from++
	}
	if from == end {
		return known, nil
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	cmd := exec.Command(self, "-release", commit, "-json", "-networks", o.networks, "-load", o.load,
		"-time", o.window.String(), "-from", fmt.Sprint(from), "-seeds", fmt.Sprint(end-from))
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	if err := errors.Join(cmd.Run(), json.Unmarshal(out.Bytes(), &known)); err != nil || o.cache == "" {
		return known, err
	}
	text, err := json.Marshal(known)
	return known, errors.Join(err, os.MkdirAll(o.cache, 0o750), os.WriteFile(file, text, 0o600))
}
