package rdmacheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"railyard/rail"
	"railyard/rail/verbs"
)

// A failover resends a write once the target's queue pair has stopped. On a rail, the end of the connection also stops the sender and
// closes the windows, which would hide a queue pair that goes on writing. This check therefore connects bare queue pairs, whose keys
// stay valid, and whose sender keeps writing.

// maxStopRounds bounds the rounds for each rail. Each lasts until the sender's retries have run out.
const maxStopRounds = 10

// queueInfo is what one end of a bare queue pair sends to the other.
type queueInfo struct {
	Queue, Packet, MTU uint32
	LID                uint16
	GID                verbs.GID
	Initiates, Answers uint8
	Global             bool
	// Address and Key name its memory.
	Address uint64
	Key     uint32
}

type openRequest struct {
	At   [16]byte // the IP address of the target's RDMA port
	Peer queueInfo
}

type queueReply struct {
	Error [256]byte // text, padded with zeros
	Queue queueInfo // for requestOpenQueue
	// Count is how many microseconds requestStopQueue took. For requestCloseQueue it is the bytes that have changed since then.
	Count uint32
}

func (r *queueReply) failure() string { return string(bytes.TrimRight(r.Error[:], "\x00")) }

func (c *checker) askQueue(request byte, argument any) (reply queueReply, err error) {
	if err := c.exchange(request, argument, &reply); err != nil {
		return reply, err
	}
	if text := reply.failure(); text != "" {
		return reply, fmt.Errorf("at the target: %q", text)
	}
	return reply, nil
}

func (c *checker) stop(ctx context.Context) (string, error) {
	n, err := c.onEachPath(ctx, func(local, remote netip.Addr) error { return c.withQueues(requestOpenQueue, local, remote, c.stopOnce) })
	return fmt.Sprintf("0 late bytes from %d queue pairs that were stopped under writes and reads", n), err
}

// onEachPath runs some rounds for each pair of ports that has a rail, and returns their number.
func (c *checker) onEachPath(ctx context.Context, round func(local, remote netip.Addr) error) (int, error) {
	checked, rounds := make(map[[2]netip.Addr]bool), min(c.Rounds, maxStopRounds)
	for _, r := range c.peer.Rails() {
		local, errLocal := netip.ParseAddrPort(r.Local)
		remote, errRemote := netip.ParseAddrPort(r.Remote)
		ports := [2]netip.Addr{local.Addr(), remote.Addr()}
		if r.Kind != rail.KindVerbs || r.Generation == 0 || r.BytesIn == 0 || checked[ports] {
			continue
		}
		if err := errors.Join(errLocal, errRemote); err != nil {
			return 0, err
		}
		checked[ports] = true
		for i := 0; i < rounds && ctx.Err() == nil; i++ {
			if err := round(ports[0], ports[1]); err != nil {
				return 0, fmt.Errorf("round %d to %s failed: %w", i+1, ports[1], err)
			}
		}
	}
	if len(checked) == 0 {
		return 0, errors.New("there is no RDMA rail")
	}
	return len(checked) * rounds, nil
}

// withQueues connects a queue pair to one that the target opens for the request.
func (c *checker) withQueues(request byte, local, remote netip.Addr, use func(*bareQueue) error) (err error) {
	q, err := openQueue(c.Rails, local)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, q.close()) }()
	reply, err := c.askQueue(request, openRequest{At: remote.As16(), Peer: q.info()})
	if err != nil {
		return err
	}
	if err := q.connect(reply.Queue); err != nil {
		return err
	}
	return use(q)
}

func (c *checker) stopOnce(q *bareQueue) error {
	err := q.writeDuring(func() error {
		_, err := c.askQueue(requestStopQueue, nil)
		return err
	})
	if err != nil {
		return err
	}
	reply, err := c.askQueue(requestCloseQueue, nil)
	if err == nil && reply.Count > 0 {
		err = fmt.Errorf("%d late bytes landed after the queue pair had stopped and flushed, so failovers are unsafe", reply.Count)
	}
	return err
}

// handleQueue is the target's side.
func (t *target) handleQueue(request byte, open openRequest) (reply queueReply) {
	var err error
	switch {
	case request == requestOpenQueue:
		if err = t.closeQueue(); err == nil {
			t.queue, err = openQueue(t.rails, netip.AddrFrom16(open.At))
		}
		if err == nil {
			reply.Queue, err = t.queue.info(), t.queue.connect(open.Peer)
		}
	case request == requestOpenElsewhere:
		if err = t.closeQueue(); err == nil {
			reply.Queue, err = t.openElsewhere(open)
		}
	case t.queue == nil:
		err = errors.New("no queue pair is open")
	case request == requestStopQueue:
		var took time.Duration
		took, err = t.queue.stopWhileReading()
		reply.Count = uint32(took.Microseconds())
	default:
		reply.Count = uint32(t.queue.changed())
		err = t.closeQueue()
	}
	if err != nil {
		copy(reply.Error[:], err.Error())
	}
	return reply
}

func (t *target) closeQueue() (err error) {
	if t.queue != nil {
		err = t.queue.close()
	}
	if t.owner != nil {
		err = errors.Join(err, t.owner.close())
	}
	t.queue, t.owner = nil, nil
	return err
}
