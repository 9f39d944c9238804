package top

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	// drainLimit is longer than a node waits for a drain.
	drainLimit = 30 * time.Second
	maxRefusal = 4 << 10
)

// ErrNoDrain means that the admin page has no route for draining.
var ErrNoDrain = errors.New("the server does not support draining (is this a node's admin address?)")

// Drain asks the node to drain a NIC, and waits until it has.
func (n *Node) Drain(ctx context.Context, nic string, force bool) error {
	return n.post(ctx, "/api/drain", url.Values{"nic": {nic}, "force": {strconv.FormatBool(force)}})
}

// Undrain asks the node to put a NIC back in service.
func (n *Node) Undrain(ctx context.Context, nic string) error {
	return n.post(ctx, "/api/undrain", url.Values{"nic": {nic}})
}

func (n *Node) post(ctx context.Context, route string, form url.Values) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, n.url, strings.NewReader(form.Encode()))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrAddress, err)
	}
	r.URL.Path = route
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if n.token != "" {
		r.Header.Set("Authorization", "Bearer "+n.token)
	}
	client := *n.client
	client.Timeout = drainLimit
	answer, err := send(&client, r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(answer.Body, maxRefusal)) // the status is enough
	switch text := strings.TrimSpace(string(body)); answer.StatusCode {
	case http.StatusNoContent:
		return nil
	case http.StatusUnauthorized:
		return n.tokenError()
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusOK:
		return ErrNoDrain
	case http.StatusConflict:
		return fmt.Errorf("%s; --force drains it anyway, even if that cuts the peer off", text)
	default:
		return fmt.Errorf("%s (%s)", text, answer.Status)
	}
}
