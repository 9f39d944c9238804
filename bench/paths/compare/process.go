package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"railyard/internal/support/figure"
)

// process is one build that runs one benchmark.
type process struct {
	build           string
	cmd             *exec.Cmd
	input           io.WriteCloser
	output          *bufio.Scanner
	operations, cpu int64
	elapsed         time.Duration // in its turns
}

// start copies a build to the file program, and runs that.
func start(build, program, benchmark string, o *options) (*process, error) {
	code, err := os.ReadFile(build)
	if err != nil {
		return nil, err
	}
	if err = os.WriteFile(program, code, 0o700); err != nil {
		return nil, err
	}
	pattern := "^Benchmark" + strings.ReplaceAll(benchmark, "/", "$/^") + "$"
	cmd := exec.CommandContext(context.Background(), "taskset", "-c", strconv.Itoa(o.cpu), program,
		"-test.run=-", "-test.bench="+pattern, "-test.benchtime=1x", "-turn="+o.turn.String())
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &process{build: build, cmd: cmd, input: input, output: bufio.NewScanner(output)}, cmd.Start()
}

// readTotals waits for the end of the warm-up, or of a turn.
func (p *process) readTotals() error {
	var other []string
	for p.output.Scan() {
		if _, err := fmt.Sscanf(p.output.Text(), "turn %d %d", &p.operations, &p.cpu); err == nil {
			return nil
		}
		other = append(other, p.output.Text())
	}
	return fmt.Errorf("%s has failed, or has no such benchmark: %q", p.build, other)
}

func (p *process) takeTurn() error {
	began := time.Now()
	defer func() { p.elapsed += time.Since(began) }()
	if _, err := fmt.Fprintln(p.input); err != nil {
		return err
	}
	return p.readTotals()
}

// costs returns the CPU time and the elapsed time for an operation. Only the second shows an operation that waits.
func (p *process) costs(benchmark string) [2]figure.Figure {
	return [2]figure.Figure{
		{Name: benchmark + ": CPU ns", Value: float64(p.cpu) / float64(p.operations)},
		{Name: benchmark + ": elapsed ns", Value: float64(p.elapsed) / float64(p.operations)},
	}
}

// stop ends the process, and returns an error if its benchmark has failed.
func (p *process) stop() error {
	err := p.input.Close()
	if p.readTotals() == nil {
		err = errors.New("the name matches several benchmarks, or the run was cut short")
	}
	return errors.Join(err, p.cmd.Wait())
}
