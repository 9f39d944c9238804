package relay

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/spare"
)

// The primary's refusals cross a stream as error numbers for which the volume has no other use.
const (
	errFenced  = syscall.EPERM      // the client is disconnected, and may write on a new connection
	errRefused = syscall.EOPNOTSUPP // the client stays connected
)

var errBarred = fmt.Errorf("another client is writing to this volume, or one at this node was evicted: %w", syscall.EPERM)

// target executes requests. Do takes ownership of a write's data; after an error the caller may still read them.
type target interface {
	nbd.Mapper
	Size() int64
	Do(ctx context.Context, q client.Request) error
}

// local is this node's member, bound to one session and one epoch.
type local struct {
	Volume
	welcome welcome
	shared  bool
	origin  func() replica.Origin
}

func (l local) Do(ctx context.Context, q client.Request) error {
	switch q.Command {
	case client.Read:
		return l.ReadAt(ctx, q.Data, q.Offset)
	case client.Flush:
		return l.Flush(ctx)
	default:
		err := l.Write(ctx, replica.Write{
			Offset: uint64(q.Offset), Length: uint64(q.Length), Data: q.Data, Zero: q.Command != client.Write, Durable: q.FUA,
			Epoch: l.welcome.Epoch, Writer: l.welcome.Token, Shared: l.shared, From: l.origin(),
		})
		switch {
		case err == nil:
		case errors.Is(err, replica.ErrOccupied), errors.Is(err, replica.ErrRevoked), errors.Is(err, replica.ErrBarred):
			return errRefused
		case errors.Is(err, replica.ErrFenced):
			return errFenced
		}
		return err
	}
}

// remote is the primary at the other end of a stream.
type remote struct{ *client.Client }

func (r remote) Do(ctx context.Context, q client.Request) error {
	err := r.Client.Do(ctx, q)
	if err == nil && q.Command == client.Write {
		spare.Give(&q.Data)
	}
	return err
}

// device presents a target to an NBD server.
type device struct{ target }

func (d device) ReadAt(ctx context.Context, p []byte, offset int64) error {
	return d.Do(ctx, client.Request{Command: client.Read, Offset: offset, Data: p})
}

func (d device) WriteAt(ctx context.Context, w nbd.Write) error {
	return d.Do(ctx, client.Request{Command: client.Write, Offset: w.Offset, Length: int64(len(w.Data)), Data: w.Keep(), FUA: w.FUA})
}

func (d device) WriteZeroes(ctx context.Context, r nbd.Range) error {
	return d.Do(ctx, client.Request{Command: client.WriteZeroes, Offset: r.Offset, Length: r.Length, FUA: r.FUA})
}

func (d device) Trim(ctx context.Context, r nbd.Range) error { return d.WriteZeroes(ctx, r) }

func (d device) Flush(ctx context.Context) error {
	return d.Do(ctx, client.Request{Command: client.Flush})
}

func (device) Ended(uint64) {}

// gone returns an error that makes the NBD server close the connection without a reply.
func gone(cause error) error { return fmt.Errorf("%w: %w", nbd.ErrGone, cause) }
