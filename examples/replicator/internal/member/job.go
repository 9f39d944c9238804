package member

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"railyard/examples/replicator/internal/replica"
)

const (
	pollEvery = 25 * time.Millisecond
	patience  = 15 * time.Second // without a working primary, until a command fails
	insistFor = time.Second      // a refusal counts after this: a new primary takes a moment to hear from every member
)

// Errors of the administrative commands, besides that of their context; compare with errors.Is.
var (
	// ErrRefused: the command does not fit the state of the volume.
	ErrRefused = errors.New("refused")
	// ErrUnavailable: the command needs a working primary. It can be repeated.
	ErrUnavailable = errors.New("the volume has no working primary")
)

// Progress is how far a command has come. Total is 0 for a step that cannot be measured.
type Progress struct {
	Step        string
	Done, Total int
}

// job is an administrative command in progress. It only watches the primary and prompts it, so it survives a change of primary, and
// can be repeated at any node after an interruption.
type job struct {
	m        *Member
	progress func(Progress)
	shown    Progress
	newest   replica.Roster // a member that is being removed hears of later ones only through reports
	refused  time.Time      // since when
}

func (j *job) show(p Progress) {
	if p != j.shown && j.progress != nil {
		j.progress(p)
	}
	j.shown = p
}

// watch calls step with the primary's reports until it is done or fails.
func (j *job) watch(ctx context.Context, step func(*report) (done bool, err error)) error {
	for working := time.Now(); ; {
		if r := j.m.cfg.Council.Roster(); r.Newer(&j.newest) {
			j.newest = r
		}
		primary := j.newest.Primary
		if s, _ := j.m.Stand(); s.Epoch > j.newest.Epoch { // this member's own roster is stuck behind a failed disk
			primary = s.Primary
		}
		r, err := j.m.call(ctx, primary, request{})
		if r.Roster.Newer(&j.newest) {
			j.newest = r.Roster
		}
		switch {
		case err == nil && r.Status.Open && r.Leader != "" && r.Status.Epoch == j.newest.Epoch:
			if done, err := step(&r); done || err != nil {
				return err
			}
			working = time.Now()
		case time.Since(working) > patience:
			return fmt.Errorf("%w%s", ErrUnavailable, j.cause())
		case time.Since(working) > insistFor:
			j.show(Progress{Step: "waiting for a primary" + j.cause()})
		}
		if err := j.pause(ctx); err != nil {
			return err
		}
	}
}

func (j *job) cause() string {
	var text strings.Builder
	for _, w := range j.m.Status().Waiting {
		fmt.Fprintf(&text, ": %s (%s)", w.Reason, w.Remedy)
	}
	return text.String()
}

func (j *job) pause(ctx context.Context) error {
	select {
	case <-time.After(pollEvery):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("interrupted at %q: %w", j.shown.Step, ctx.Err())
	case <-j.m.ctx.Done():
		return fmt.Errorf("this node is stopping: %w", j.m.ctx.Err())
	}
}

// prompt sends q to the primary that made the report. Only a lasting refusal is an error: the next report shows all else.
func (j *job) prompt(ctx context.Context, r *report, q request) error {
	q.Epoch = r.Status.Epoch
	reply, _ := j.m.call(ctx, r.Status.Primary, q)
	switch {
	case reply.Refusal == "":
		j.refused = time.Time{}
	case j.refused.IsZero():
		j.refused = time.Now()
	case time.Since(j.refused) > insistFor:
		return fmt.Errorf("%w: %s", ErrRefused, reply.Refusal)
	}
	return nil
}
