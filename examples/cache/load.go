package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

const (
	keyCount = 26
	workers  = 4
	minValue = 4 << 10
	// sizeCount sizes, each twice the previous one, reach 16 MiB.
	sizeCount     = 13
	operationTime = 20 * time.Second
)

// store is what the load runs on.
type store interface {
	Set(ctx context.Context, key string, value []byte) error
	Get(ctx context.Context, key string) ([]byte, error)
}

// record is what the load knows about one key.
type record struct {
	index   int
	writing sync.Mutex // one writer at a time, so that versions rise
	// started and stored are the latest versions whose Set has begun and has succeeded. Versions count from 1.
	started, stored atomic.Uint64
	// doomed is set before the key's member is killed. The workers' operations on it may then fail or miss.
	doomed atomic.Bool
}

func (r *record) key() string { return fmt.Sprint("key-", r.index) }

// value returns the content of a version. It begins with the version, and the rest depends on the key, the version and the position.
func (r *record) value(version uint64) []byte {
	value := make([]byte, minValue<<((uint64(r.index)+version)%sizeCount))
	random := rand.NewPCG(uint64(r.index), version)
	for i := 8; i < len(value); i += 8 {
		binary.LittleEndian.PutUint64(value[i:], random.Uint64())
	}
	binary.LittleEndian.PutUint64(value, version)
	return value
}

// errWrongValue is never tolerated.
var errWrongValue = errors.New("wrong value")

// load sets and gets keys, and checks every byte that it gets.
type load struct {
	store                        store
	records                      [keyCount]record
	sets, gets, bytes, tolerated atomic.Int64
}

func newLoad(s store) *load {
	l := &load{store: s}
	for i := range l.records {
		l.records[i].index = i
	}
	return l
}

func (l *load) set(ctx context.Context, r *record) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, operationTime)
	defer cancel()
	version := r.started.Add(1)
	value := r.value(version)
	if err := l.store.Set(ctx, r.key(), value); err != nil {
		return fmt.Errorf("set %s: %w", r.key(), err)
	}
	r.stored.Store(version)
	l.sets.Add(1)
	l.bytes.Add(int64(len(value)))
	return nil
}

// get requires a whole value that is at least as new as the last one stored before the call.
func (l *load) get(ctx context.Context, r *record) error {
	ctx, cancel := context.WithTimeout(ctx, operationTime)
	defer cancel()
	oldest := r.stored.Load()
	value, err := l.store.Get(ctx, r.key())
	if err != nil {
		return fmt.Errorf("get %s: %w", r.key(), err)
	}
	if len(value) < minValue {
		return fmt.Errorf("%w: %s has only %d bytes", errWrongValue, r.key(), len(value))
	}
	switch version := binary.LittleEndian.Uint64(value); {
	case version < oldest || version > r.started.Load():
		return fmt.Errorf("%w: %s has version %d after %d was stored", errWrongValue, r.key(), version, oldest)
	case !bytes.Equal(value, r.value(version)):
		return fmt.Errorf("%w: version %d of %s is corrupted", errWrongValue, version, r.key())
	}
	l.gets.Add(1)
	l.bytes.Add(int64(len(value)))
	return nil
}

// work runs random operations until stop is set, or one fails without a reason. Every key must have been set before.
func (l *load) work(ctx context.Context, stop *atomic.Bool) error {
	for !stop.Load() && ctx.Err() == nil {
		r, operation := &l.records[rand.IntN(keyCount)], l.get
		if rand.IntN(2) == 0 {
			operation = l.set
		}
		switch err := operation(ctx, r); {
		case err == nil:
		case r.doomed.Load() && !errors.Is(err, errWrongValue):
			l.tolerated.Add(1)
		default:
			return err
		}
	}
	return nil
}

// each runs an operation on every key.
func (l *load) each(ctx context.Context, operation func(context.Context, *record) error) error {
	for i := range l.records {
		if err := operation(ctx, &l.records[i]); err != nil {
			return err
		}
	}
	return nil
}
