package rdmacheck

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Puts and gets pass a silent rail quickly only if a queue pair can be fenced quickly. That rail is recognized because its HCAs complete
// nothing, which is sound only if they need no process for that. These checks test both.

// promptCompletion is how long a rail's test waits for a completion on a short path.
const promptCompletion = 6 * time.Millisecond

// fence times the move of a busy queue pair to the error state, up to its last flushed request, at each end.
func (c *checker) fence(ctx context.Context) (string, error) {
	var here, there []time.Duration
	_, err := c.onEachPath(ctx, func(local, remote netip.Addr) error {
		return c.withQueues(requestOpenQueue, local, remote, func(q *bareQueue) error {
			if err := q.writeMore(roundWait); err != nil {
				return fmt.Errorf("a write to the running queue pair failed: %w", err)
			}
			reply, err := c.askQueue(requestStopQueue, nil)
			if err != nil {
				return err
			}
			begin := time.Now()
			err = q.fence()
			here, there = append(here, time.Since(begin)), append(there, time.Duration(reply.Count)*time.Microsecond)
			return err
		})
	})
	if err != nil || len(here) == 0 {
		return "", err
	}
	return fmt.Sprintf("stopping a queue pair takes %s here, and %s at the target", spread(here), spread(there)), nil
}

func spread(times []time.Duration) string {
	slices.Sort(times)
	return fmt.Sprintf("%v (at most %v)", times[len(times)/2].Round(time.Microsecond), times[len(times)-1].Round(time.Microsecond))
}

// stoppedPeer posts a send and a write to a queue pair whose process the target has stopped.
func (c *checker) stoppedPeer(ctx context.Context) (string, error) {
	var times []time.Duration
	_, err := c.onEachPath(ctx, func(local, remote netip.Addr) error {
		return c.withQueues(requestOpenElsewhere, local, remote, func(q *bareQueue) error {
			took, err := q.sendAndWrite()
			if err != nil {
				return fmt.Errorf("the device needs the peer's process to complete a request, so disable the feature early-fences: %w", err)
			}
			times = append(times, took)
			return nil
		})
	})
	if err != nil || len(times) == 0 {
		return "", err
	}
	text := fmt.Sprintf("a send and a write to a stopped process complete in %s", spread(times))
	if times[len(times)/2] > promptCompletion {
		text += "; unless the path is that long, disable the feature early-fences"
	}
	return text, nil
}

// queueOwner holds a bare queue pair on behalf of the target.
type queueOwner interface {
	// open connects the queue pair, after which its owner does nothing until close.
	open(openRequest) (queueInfo, error)
	close() error
}

// openElsewhere is the target's side of stoppedPeer.
func (t *target) openElsewhere(open openRequest) (info queueInfo, err error) {
	if t.owner, err = startOwner(t.rails); err != nil {
		return info, fmt.Errorf("cannot run a second process: %w", err)
	}
	return t.owner.open(open)
}
