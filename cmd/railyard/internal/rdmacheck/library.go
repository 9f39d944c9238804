package rdmacheck

import (
	"cmp"
	"context"
	"io"
	"time"

	"railyard/internal/base/escape"
	"railyard/rail"
	"railyard/rail/verbs"
)

// maxDescription bounds what is read of the target's description of its library, in bytes.
const maxDescription = 4096

func describeLibrary(rails []rail.Binding) string {
	text, _ := verbs.DescribeLibrary(rails)
	return cmp.Or(text, "none is in use")
}

// library names this host's rdma-core, and what is switched off because of it. That is no failure, since the guarantees hold.
func (c *checker) library(context.Context) (string, error) { return describeLibrary(c.Rails), nil }

// peerLibrary does the same for the target.
func (c *checker) peerLibrary(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, roundWait)
	defer cancel()
	conn, err := c.node.Dial(ctx, c.peer.Address(), libraryService)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(roundWait)); err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(conn, maxDescription))
	return escape.Text(string(text)), err
}
