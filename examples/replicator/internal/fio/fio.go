// Package fio runs fio, the load generator, on an NBD export, and reads what it reports.
//
// Owner: nobody; it keeps nothing. The program fio must be installed, with its engine for NBD.
package fio

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// ErrFio is wrapped by errors of Run: fio cannot be run, or has met an error of the export, or other data than it wrote.
var ErrFio = errors.New("fio has failed")

// Report is what one job has done.
type Report struct {
	IOPS    float64 // writes a second
	Bytes   float64 // written a second
	Median  time.Duration
	Longest time.Duration // completion of one write

	ReadIOPS float64
}

// output is what is read of fio's report.
type output struct {
	Jobs []struct {
		Error int `json:"error"`
		Read  struct {
			IOPS float64 `json:"iops"`
		} `json:"read"`
		Write struct {
			IOPS      float64 `json:"iops"`
			Bandwidth float64 `json:"bw_bytes"`
			Clat      struct {
				Max        float64            `json:"max"`
				Percentile map[string]float64 `json:"percentile"`
			} `json:"clat_ns"`
		} `json:"write"`
	} `json:"jobs"`
}

// Run runs a job on the export at a URI, as libnbd writes it, with these further options. Dir is for fio's files.
func Run(ctx context.Context, uri, dir string, options ...string) (Report, error) {
	file := filepath.Join(dir, "fio.json")
	options = append([]string{
		"--name=x", "--ioengine=nbd", "--uri=" + uri, "--output-format=json", "--output=" + file,
		"--verify_state_save=0", // a file where this was started
	}, options...)
	cmd := exec.CommandContext(ctx, "fio", options...)
	cmd.Dir = dir
	said, failed := cmd.CombinedOutput()
	text, err := os.ReadFile(file)
	if failed != nil || err != nil {
		return Report{}, fmt.Errorf("%w: %w: %s %s", ErrFio, errors.Join(failed, err), strings.TrimSpace(string(said)), tail(text))
	}
	from := max(0, bytes.IndexByte(text, '{')) // fio may put notes in front
	var o output
	if err := json.Unmarshal(text[from:], &o); err != nil {
		return Report{}, fmt.Errorf("%w: its report cannot be read: %w", ErrFio, err)
	}
	if len(o.Jobs) != 1 || o.Jobs[0].Error != 0 {
		return Report{}, fmt.Errorf("%w: it reports an error: %s", ErrFio, tail(text))
	}
	w := o.Jobs[0].Write
	return Report{IOPS: w.IOPS, Bytes: w.Bandwidth, Median: time.Duration(w.Clat.Percentile["50.000000"]),
		Longest: time.Duration(w.Clat.Max), ReadIOPS: o.Jobs[0].Read.IOPS}, nil
}

// tail is the end of a text: enough to see why.
func tail(text []byte) []byte { return text[max(0, len(text)-2000):] }
