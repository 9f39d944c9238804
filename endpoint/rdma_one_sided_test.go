package endpoint

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/rma"
)

// NICs write a put's bytes even if its region has a recycled key.
func TestHCAsWritePutsDirectly(t *testing.T) {
	bd := newBed(t, kindCards, bedSpec{rails: 2, both: writesOnce})
	const size, rounds = 1 << 20, 4
	for round := range rounds {
		region := bd.b.register(t, size, rma.RemoteWrite)
		data := slices.Repeat([]byte{byte(round + 1)}, size)
		require.NoError(t, bd.ab.Put(t.Context(), region.Key(), 0, data))
		require.Equal(t, data, region.Bytes())
		require.NoError(t, region.Revoke())
	}
	landed, spent := bd.network.Landed()
	require.EqualValues(t, rounds*size, landed, "all of them, and each byte once")
	require.Zero(t, spent)
	bd.nobodyDown()
}

// hasLanded reports whether a put has reached an offset of its target. It deliberately reads memory that is being written, since a wrong
// answer only shifts the moment of the abort.
//
//go:norace
func hasLanded(memory, data []byte, at int) bool {
	return *(*uint64)(unsafe.Pointer(&memory[at])) == *(*uint64)(unsafe.Pointer(&data[at]))
}

// A put that is canceled or revoked during its RDMA write never lands in reused memory. Revoking a region breaks the connections that
// were writing to it, and their rails come back.
func TestAbortedRDMAWriteSparesReusedMemory(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	bd := newBed(t, oneSidedKind, bedSpec{rails: 2, both: func(c *Config) { c.Health = patientHealth }})
	size := 1 << 20 / scale
	data, other := make([]byte, size), slices.Repeat([]byte{1}, size)
	memory := slices.Clone(other)
	var revoked, none, part, whole int
	for round := range sized(64/scale, 1000) {
		region, err := bd.b.Regions().Register(memory, rma.RemoteWrite)
		require.NoError(t, err)
		fill(data, hash(fmt.Sprint("round", round)))
		op := bd.startVaried(round, rma.PutOp, region.Key(), data)
		for at := size / 8 * (round % 8); at > 0 && !hasLanded(memory, data, at) && !op.Finished(); { // abort at a different point in each round
			time.Sleep(20 * time.Microsecond)
		}
		if round%2 == 0 {
			revoked++
			require.NoError(t, region.Revoke())
		} else if err := op.Cancel(t.Context()); err != nil {
			require.ErrorIs(t, err, rma.ErrCanceled)
		}
		seen := slices.Clone(memory)
		copy(memory, other) // reuse the memory at once
		landed := 0
		for i := 0; i < size; i += 8 {
			if bytes.Equal(seen[i:i+8], data[i:i+8]) {
				landed += 8
			} else {
				require.Equal(t, other[i:i+8], seen[i:i+8], "byte %d is neither the put's nor what was there", i)
			}
		}
		switch landed {
		case 0:
			none++
		case size:
			whole++
		default:
			part++
		}
		if err := op.Wait(t.Context()); err != nil {
			require.True(t, errors.Is(err, rma.ErrRevoked) || errors.Is(err, rma.ErrCanceled), "%v", err)
		} else {
			require.Equal(t, size, landed, "bytes of a put that completed")
		}
		require.True(t, bytes.Equal(other, memory), "a byte landed after the memory was taken back")
		require.NoError(t, region.Revoke())
	}
	t.Logf("taken back: %d by cancel, %d by revoke; landed: %d not at all, %d in part, %d whole", none+part+whole-revoked, revoked, none,
		part, whole)
	bd.allUp()
	bd.nobodyDown()
}

// A get is aborted at either end while its data is in flight. A canceled destination receives no more bytes, and a revoked source does
// not leak what is written to it afterwards.
func TestAbortedGetSparesReusedMemory(t *testing.T) {
	bd := newBed(t, oneSidedKind, bedSpec{rails: 2, both: func(c *Config) { c.Health = patientHealth }})
	size := 1 << 20 / scale
	data, other, secret := make([]byte, size), slices.Repeat([]byte{1}, size), slices.Repeat([]byte{2}, size)
	memory, into := make([]byte, size), make([]byte, size)
	var whole, canceled, revoked int
	for round := range sized(64/scale, 1000) {
		fill(data, hash(fmt.Sprint("round", round)))
		copy(memory, data)
		region, err := bd.b.Regions().Register(memory, rma.RemoteRead)
		require.NoError(t, err)
		require.NoError(t, bd.ab.Get(t.Context(), region.Key(), 0, into)) // after this first get, the HCAs read the region directly
		require.True(t, bytes.Equal(data, into), "a get that completed has other bytes")
		copy(into, other)
		op := bd.startVaried(round, rma.GetOp, region.Key(), into)
		for at := size / 8 * (round % 8); at > 0 && !hasLanded(into, data, at) && !op.Finished(); { // abort at a different point in each round
			time.Sleep(20 * time.Microsecond)
		}
		if round%2 == 0 {
			require.NoError(t, region.Revoke())
			copy(memory, secret)
		} else if err := op.Cancel(t.Context()); err != nil {
			require.ErrorIs(t, err, rma.ErrCanceled)
		}
		err = op.Wait(t.Context())
		seen := slices.Clone(into)
		copy(into, other) // reuse the memory at once
		switch {
		case err == nil:
			whole++
			require.True(t, bytes.Equal(data, seen), "a get that completed has other bytes")
		case errors.Is(err, rma.ErrRevoked):
			revoked++
			require.False(t, bytes.Contains(seen, secret[:8]), "bytes were given away after the region was revoked")
		default:
			canceled++
			require.ErrorIs(t, err, rma.ErrCanceled)
		}
		require.NoError(t, region.Revoke())
		require.True(t, bytes.Equal(other, into), "a byte landed after the memory was taken back")
	}
	t.Logf("%d gets were whole, %d canceled, %d revoked", whole, canceled, revoked)
	bd.allUp()
	bd.nobodyDown()
}
