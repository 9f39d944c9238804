package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"railyard/examples/replicator/internal/control"
	"railyard/examples/replicator/internal/member"
	"railyard/internal/base/escape"
	"railyard/internal/base/span"
)

const exitHelp = "Exit codes: 0 done; 1 error; 2 refused, nothing changed; 3 incomplete, safe to repeat; 4 blocks without a good copy."

var exitCodes = map[control.Outcome]int{control.Refused: 2, control.Incomplete: 3, control.Damaged: 4}

// outcomeError is the result of an operation that did not succeed.
type outcomeError struct{ control.Result }

func (e outcomeError) Error() string { return escape.Text(e.Message) }

// operation is what the administrative commands share: flags, progress on stderr, the result on stdout, and exit codes.
type operation struct {
	cmd     *cobra.Command
	data    string
	json    bool
	timeout time.Duration
	shown   member.Progress
	shownAt time.Time
}

type operationFunc func(ctx context.Context, o *operation, args []string) (control.Result, error)

// newOperation completes a command so that it calls run.
func newOperation(c *cobra.Command, timeout time.Duration, run operationFunc) *cobra.Command {
	o := &operation{cmd: c}
	c.Long = strings.TrimSpace(c.Short+".\n"+c.Long) + "\n\n" + exitHelp
	dataFlag(c, &o.data)
	c.Flags().BoolVar(&o.json, "json", false, "print the result as JSON, without progress")
	c.Flags().DurationVar(&o.timeout, "timeout", timeout, "stop waiting after this long; 0 means never")
	c.RunE = func(c *cobra.Command, args []string) error {
		ctx := c.Context()
		if o.timeout > 0 { // the node times out first, and can say what it waited for
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, span.Clamp(o.timeout)+time.Second)
			defer cancel()
		}
		r, err := run(ctx, o, args)
		if err != nil {
			if r = control.Failure(err); ctx.Err() != nil {
				r.Outcome = control.Incomplete
			}
		}
		return o.report(r)
	}
	return c
}

func (o *operation) report(r control.Result) (err error) {
	if o.json {
		err = json.NewEncoder(o.cmd.OutOrStdout()).Encode(r)
	} else if r.Outcome == control.OK && r.Message != "" {
		_, err = fmt.Fprintln(o.cmd.OutOrStdout(), escape.Text(r.Message))
	}
	if r.Outcome != control.OK {
		return outcomeError{r}
	}
	return err
}

// request runs an operation at the node.
func (o *operation) request(ctx context.Context, q control.Request) (control.Result, error) {
	q.Timeout = o.timeout
	return control.Run(ctx, o.data, q, o.progress)
}

// progress prints each new step, and at most one line per second within a step.
func (o *operation) progress(p member.Progress) {
	if o.json || p == o.shown || p.Step == o.shown.Step && time.Since(o.shownAt) < time.Second {
		return
	}
	o.shown, o.shownAt = p, time.Now()
	line := escape.Text(p.Step)
	if p.Total > 0 {
		line += fmt.Sprintf(": %d%%", 100*int64(p.Done)/int64(p.Total))
	}
	o.cmd.PrintErrln(line)
}
