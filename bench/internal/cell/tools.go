package cell

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// RunPerf measures the cell's load with `railyard perf`. Program is the railyard command.
func RunPerf(ctx context.Context, c Cell) (r Result, err error) {
	s := c.Spec
	test, ok := map[Load]string{Put: "put-bw", Get: "get-bw", Ping: "msg-lat", Messages: "msg-rate"}[s.Load]
	if !ok {
		return r, ErrNoLoad
	}
	args := []string{c.Program, "perf", test, "--json", fmt.Sprint("--time=", c.Time), fmt.Sprint("--size=", s.Size),
		fmt.Sprint("--rails=", s.Rails), fmt.Sprint("--senders=", max(s.Senders, 1))}
	if s.Load == Put || s.Load == Get {
		args = append(args, fmt.Sprint("--window=", cmp.Or(s.Callers, s.Window)))
	}
	output, err := c.output(ctx, args)
	if err == nil {
		err = json.Unmarshal(output, &r)
	}
	return r, err
}

// HaveUCX reports whether ucx_perftest is on PATH.
func HaveUCX() bool {
	_, err := exec.LookPath("ucx_perftest")
	return err == nil
}

// ucxScript runs in a network namespace of its own, because the server listens on every address. It also gives UCX the congestion
// control that rails use on loopback.
const ucxScript = `export UCX_TLS=tcp UCX_NET_DEVICES=lo
ip link set lo up
ip route replace local 127.0.0.1 dev lo table local congctl cubic
ucx_perftest >/dev/null &
until [ -n "$(ss -Hltn)" ]; do kill -0 $!; sleep 0.02; done
ucx_perftest 127.0.0.1 -t ucp_put_bw -f -v "$@"`

// RunUCX measures puts with ucx_perftest. That takes a count and not a time, so it gets at most 1 GiB or 100,000 puts per second of c.Time.
func RunUCX(ctx context.Context, c Cell, flags ...string) (Result, error) {
	if c.Spec.Load != Put {
		return Result{}, ErrNoLoad
	}
	count := max(8, int(c.Time.Seconds()*float64(min(100_000, 1<<30/c.Spec.Size))))
	output, err := c.output(ctx, append([]string{"unshare", "-rnpf", "--kill-child", "sh", "-ec", ucxScript, "sh",
		fmt.Sprint("-s", c.Spec.Size), fmt.Sprint("-O", c.Spec.Window), fmt.Sprint("-n", count), fmt.Sprint("-w", count/8)}, flags...))
	if err != nil {
		return Result{}, err
	}
	return parseUCX(string(output), c.Spec.Size)
}

// parseUCX derives the rates from the column overall_lat, which is in microseconds per put and has the most digits.
func parseUCX(output string, size int64) (Result, error) {
	column := -1
	for line := range strings.Lines(output) {
		fields := strings.Split(strings.TrimSpace(line), ",")
		if column < 0 {
			column = slices.Index(fields, "overall_lat")
		} else if column < len(fields) {
			if micros, err := strconv.ParseFloat(fields[column], 64); err == nil && micros > 0 {
				return Result{OpsPerS: 1e6 / micros, MBps: float64(size) / micros}, nil
			}
		}
	}
	return Result{}, fmt.Errorf("no result in the output of ucx_perftest: %q", output)
}

func (c Cell) output(ctx context.Context, args []string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Time+longest)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), sameGC...), c.Stderr
	return cmd.Output()
}
