package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"railyard/examples/replicator/internal/member"
	"railyard/examples/replicator/internal/replica"
)

// Path is the route that takes a Request and streams Events.
const Path = "/operation"

// The kinds of requests.
const (
	Handover = "handover"
	Add      = "add"
	Remove   = "remove"
	Replace  = "replace"
	Grow     = "grow"
	Verify   = "verify"
	Evict    = "evict"
	Admit    = "admit"
)

// Request asks a node for an administrative operation.
type Request struct {
	Kind         string
	Member, With replica.Name
	Size         int64
	Client       string
	Timeout      time.Duration // 0: none
}

// Outcome classifies how an operation ended.
type Outcome string

// The outcomes.
const (
	OK         Outcome = "ok"
	Failed     Outcome = "failed"
	Refused    Outcome = "refused"    // nothing has changed
	Incomplete Outcome = "incomplete" // it can be repeated
	Damaged    Outcome = "damaged"    // some blocks have no good copy
)

// Result is the end of an operation. The commands print it under --json.
type Result struct {
	Outcome Outcome
	Message string
	Primary replica.Name       `json:",omitempty"`
	Members []replica.Name     `json:",omitempty"`
	Size    int64              `json:",omitempty"`
	Verify  *member.Comparison `json:",omitempty"`
	Blocks  []int64            `json:",omitempty"` // offsets of the damaged blocks that a scrub found
}

// Event is one line of the response. Exactly one field is set, and Result comes last.
type Event struct {
	Progress *member.Progress `json:",omitempty"`
	Result   *Result          `json:",omitempty"`
}

// Failure returns the result of an operation that ended with err.
func Failure(err error) Result {
	r := Result{Outcome: Failed, Message: err.Error()}
	switch {
	case errors.Is(err, member.ErrRefused):
		r.Outcome = Refused
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, member.ErrUnavailable):
		r.Outcome = Incomplete
	}
	return r
}

// Run performs an operation at the node that owns a data directory. It returns an error if there is no result.
func Run(ctx context.Context, data string, q Request, progress func(member.Progress)) (Result, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return Result{}, err
	}
	response, err := Do(ctx, data, http.MethodPost, Path, bytes.NewReader(body))
	if err != nil {
		return Result{}, fmt.Errorf("no running node answers in %s: %w", data, err)
	}
	defer response.Body.Close()
	for events := json.NewDecoder(response.Body); ; {
		var e Event
		switch err := events.Decode(&e); {
		case err != nil:
			return Result{}, fmt.Errorf("no result from the node; the operation may continue, see `replicator status`: %w", err)
		case e.Result != nil:
			return *e.Result, nil
		case e.Progress != nil:
			progress(*e.Progress)
		}
	}
}
