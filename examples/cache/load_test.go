package main

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// fixedStore answers every Get with one result.
type fixedStore struct {
	value []byte
	err   error
}

func (fixedStore) Set(context.Context, string, []byte) error     { return nil }
func (s fixedStore) Get(context.Context, string) ([]byte, error) { return s.value, s.err }

// The demo itself runs in test/compat, as a module outside the checkout. This shows that its checks can fail.
func TestLoadNoticesWrongValues(t *testing.T) {
	get := func(value []byte) error {
		l := newLoad(fixedStore{value: value})
		r := &l.records[0]
		require.NoError(t, l.set(t.Context(), r))
		require.NoError(t, l.set(t.Context(), r))
		return l.get(t.Context(), r)
	}
	own, other := &record{index: 0}, &record{index: sizeCount}
	require.NoError(t, get(own.value(2)))
	flipped := own.value(2)
	flipped[len(flipped)-1]++
	for name, value := range map[string][]byte{
		"stale": own.value(1), "never set": own.value(3), "another key's": other.value(2), "corrupted": flipped,
		"truncated": own.value(2)[:minValue], "empty": nil,
	} {
		require.ErrorIs(t, get(value), errWrongValue, name)
	}
}

func TestLoadFailsOnAMissOfALiveMembersKey(t *testing.T) {
	require.ErrorIs(t, newLoad(fixedStore{err: errMiss}).work(t.Context(), new(atomic.Bool)), errMiss)
}
