package steering

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"railyard/test/internal/earlier"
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
	from, end := o.seeds.From, o.seeds.From+o.seeds.Count
	for from < end && known[from] != nil {
		from++
	}
	if from == end {
		return known, nil
	}
	var out bytes.Buffer
	args := []string{"-json", "-networks", o.networks, "-load", o.load, "-time", o.window.String(), "-from", fmt.Sprint(from),
		"-seeds", fmt.Sprint(end - from)}
	if status := earlier.Rerun(commit, self, args, &out); status != 0 {
		return nil, fmt.Errorf("exit status %d: %s", status, &out)
	}
	if err := json.Unmarshal(out.Bytes(), &known); err != nil || o.cache == "" {
		return known, err
	}
	text, err := json.Marshal(known)
	return known, errors.Join(err, os.MkdirAll(o.cache, 0o750), os.WriteFile(file, text, 0o600))
}
