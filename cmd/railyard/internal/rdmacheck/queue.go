//go:build linux && (amd64 || arm64) && !noverbs

package rdmacheck

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"railyard/rail"
	"railyard/rail/verbs"
)

const (
	// span is the size of a write or read. The peer writes the first half of a bare queue pair's memory, and its own reads fill the second.
	span = 256 << 10
	// queueDepth is how many of them are in flight.
	queueDepth = 8
	// lateWait is how long the sender keeps writing to a stopped queue pair, unless its retries run out first.
	lateWait = time.Second
)

// bareQueue is a queue pair outside any rail, with its own device context and memory.
type bareQueue struct {
	card   *verbs.Card
	queue  *verbs.Queue
	buf    []byte
	memory *verbs.Memory
	peer   queueInfo
}

// openQueue creates a queue pair on the binding whose port has the address.
func openQueue(rails []rail.Binding, at netip.Addr) (*bareQueue, error) {
	at = at.Unmap().WithZone("")
	failures := []error{fmt.Errorf("no usable RDMA port has the address %s", at)}
	for _, b := range rails {
		if b.Kind != rail.KindVerbs {
			continue
		}
		q := new(bareQueue)
		err := q.open(b)
		if err == nil && q.hasAddress(b, at) {
			return q, nil
		}
		failures = append(failures, err, q.close())
	}
	return nil, errors.Join(failures...)
}

func (q *bareQueue) open(b rail.Binding) (err error) {
	if q.card, err = verbs.OpenBinding(b); err != nil {
		return err
	}
	if q.queue, err = q.card.NewQueue(queueDepth, rand.Uint32()); err != nil {
		return err
	}
	q.buf = bytes.Repeat([]byte{payload}, 2*span)
	if q.memory, err = q.card.Register(q.buf, verbs.RemoteRead|verbs.RemoteWrite); err != nil {
		return err
	}
	return q.queue.PostReceive(0, q.memory, 0, 1) // its flush shows that the responder has stopped
}

func (q *bareQueue) hasAddress(b rail.Binding, at netip.Addr) bool {
	port, err := verbs.Find(b.Device, b.Port)
	if err != nil || port.Ethernet {
		return netip.AddrFrom16(q.queue.Local().GID).Unmap() == at
	}
	ipoib, _ := port.Address() // the zero address matches nothing
	return ipoib == at
}

func (q *bareQueue) info() queueInfo {
	r := q.queue.Local()
	return queueInfo{Queue: r.Queue, Packet: r.Packet, MTU: r.MTU, LID: r.LID, GID: r.GID, Initiates: r.Initiates, Answers: r.Answers,
		Global: r.Global, Address: q.memory.Address(), Key: q.memory.Key()}
}

func (q *bareQueue) connect(peer queueInfo) error {
	q.peer = peer
	return q.queue.Connect(verbs.Remote{Queue: peer.Queue, Packet: peer.Packet, MTU: peer.MTU, LID: peer.LID, GID: peer.GID,
		Initiates: peer.Initiates, Answers: peer.Answers, Global: peer.Global})
}

// fillQueue posts requests between the peer's first half and our memory at offset, until the send queue is full.
func (q *bareQueue) fillQueue(post func(verbs.Request) error, offset int) error {
	for {
		err := post(verbs.Request{Memory: q.memory, Offset: offset, Length: span, Address: q.peer.Address, Key: q.peer.Key})
		if errors.Is(err, verbs.ErrQueueFull) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// writeMore fills the send queue with writes, and waits for one to complete.
func (q *bareQueue) writeMore(limit time.Duration) error {
	var done [1]verbs.Completion
	err := q.fillQueue(q.queue.Write, 0)
	if err == nil {
		_, err = q.queue.Wait(done[:], limit)
	}
	return errors.Join(err, done[0].Err)
}

// writeDuring calls stop while writes are landing at the peer, and goes on writing until they fail, or for lateWait.
func (q *bareQueue) writeDuring(stop func() error) error {
	if err := q.writeMore(roundWait); err != nil {
		return fmt.Errorf("a write to the running queue pair failed: %w", err)
	}
	var quit atomic.Bool
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for err := error(nil); !quit.Load() && (err == nil || errors.Is(err, os.ErrDeadlineExceeded)); {
			err = q.writeMore(lateWait)
		}
	}()
	err := stop()
	select {
	case <-ended:
	case <-time.After(lateWait):
	}
	quit.Store(true)
	<-ended
	return err
}

// stopWhileReading posts reads, fences the queue pair, and overwrites its memory. It returns how long the fence took.
func (q *bareQueue) stopWhileReading() (time.Duration, error) {
	if err := q.fillQueue(q.queue.Read, span); err != nil {
		return 0, err
	}
	begin := time.Now()
	if err := q.fence(); err != nil {
		return 0, err
	}
	took := time.Since(begin)
	fill(q.buf, reused)
	return took, nil
}

// fence stops the queue pair as a rail does.
func (q *bareQueue) fence() error {
	if err := q.queue.Fail(); err != nil {
		return err
	}
	var done [queueDepth]verbs.Completion
	for sends, receives := q.queue.Open(); sends+receives > 0; sends, receives = q.queue.Open() {
		if _, err := q.queue.Wait(done[:], connectWait); err != nil {
			return fmt.Errorf("the stopped queue pair has not flushed %d requests: %w", sends+receives, err)
		}
	}
	return nil
}

// sendAndWrite returns how long one request of each kind takes, whichever is slower. The peer has one receive, of one byte.
func (q *bareQueue) sendAndWrite() (longest time.Duration, err error) {
	for _, post := range []func(verbs.Request) error{q.queue.Send, q.queue.Write} {
		var done [1]verbs.Completion
		begin := time.Now()
		if err = post(verbs.Request{Memory: q.memory, Length: 1, Address: q.peer.Address, Key: q.peer.Key}); err == nil {
			_, err = q.queue.Wait(done[:], connectWait)
		}
		if err = errors.Join(err, done[0].Err); err != nil {
			return 0, err
		}
		longest = max(longest, time.Since(begin))
	}
	return longest, nil
}

// changed returns how many bytes differ from what stopWhileReading has written.
func (q *bareQueue) changed() int { return len(q.buf) - bytes.Count(q.buf, []byte{reused}) }

func (q *bareQueue) close() (err error) {
	if q.queue != nil {
		err = q.queue.Destroy()
	}
	if q.memory != nil {
		err = errors.Join(err, q.memory.Release())
	}
	if q.card != nil {
		err = errors.Join(err, q.card.Close())
	}
	return err
}
