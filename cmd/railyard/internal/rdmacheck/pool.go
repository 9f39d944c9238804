package rdmacheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"railyard/cmd/railyard/internal/units"
	"railyard/snapshot"
)

// warmUpRounds bounds the wait for the target to register its pool.
const warmUpRounds = 20

// pool uses each of the target's buffers once, which must need neither a copy nor a new connection.
func (c *checker) pool(ctx context.Context) (string, error) {
	restarts := c.restarts()
	for range warmUpRounds {
		if n, err := c.useOnce(ctx, false); err != nil {
			return "", err
		} else if n == half {
			break
		}
	}
	var inPlace uint64
	for i := range c.Rounds {
		n, err := c.useOnce(ctx, i%2 == 1)
		if err != nil {
			return "", fmt.Errorf("round %d failed: %w", i+1, err)
		}
		inPlace += n
	}
	var copied snapshot.CopyReasons
	if err := c.exchange(requestCopies, nil, &copied); err != nil {
		return "", err
	}
	percent := inPlace * 100 / (uint64(c.Rounds) * half)
	switch lost := c.restarts() - restarts; {
	case lost > 0:
		return "", fmt.Errorf("lost %s while idle buffers were released", units.Count(lost, "connection"))
	case percent >= 50:
		return fmt.Sprintf("%d buffers used once, %d %% without a copy", c.Rounds, percent), nil
	case copied.Unsupported > 0:
		return fmt.Sprintf("%d buffers used once, and copied: the target has no safe memory windows", c.Rounds), nil
	}
	return "", fmt.Errorf("only %d %% of the buffers' bytes moved without a copy; the target's copies: %+v", percent, copied)
}

// useOnce has the target replace its buffer, and puts to the new one or gets from it. It returns the bytes that were not copied.
func (c *checker) useOnce(ctx context.Context, put bool) (inPlace uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundWait)
	defer cancel()
	if err := c.renew(); err != nil {
		return 0, err
	}
	before, right := c.node.Snapshot().RDMA.ZeroCopyBytes, 0
	if put {
		fill(c.source, payload)
		if err = c.peer.Put(ctx, c.key, half, c.source); err == nil {
			right, err = c.reuse(payload)
		}
	} else {
		clear(c.sink[:half])
		err = c.peer.Get(ctx, c.key, 0, c.sink[:half])
		right = bytes.Count(c.sink[:half], []byte{reused})
	}
	if err == nil && right != half {
		err = errors.New("wrong bytes arrived")
	}
	return c.node.Snapshot().RDMA.ZeroCopyBytes - before, err
}

func (c *checker) restarts() (n uint64) {
	for _, r := range c.peer.Rails() {
		n += r.Restarts
	}
	return n
}
