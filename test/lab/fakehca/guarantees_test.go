//go:build fakehca

package fakehca

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/internal/support/testenv"
	"railyard/rail/railtest/contract"
	"railyard/rail/verbs"
	"railyard/rma"
)

func TestContract(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		contract.Run(t, func(*testing.T) contract.Fixture {
			return contract.Fixture{Kind: verbs.New(verbs.Config{}), Bind: "127.77.1.1:0", Local: "127.77.0.1", Nowhere: "127.77.1.1:1",
				Rewires: true, Allocations: 1 << 12, Emulated: !*long}
		})
	})
}

// faults are the ways in which a device fails. Each returns its repair.
var faults = map[string]func(device, *testing.T) func(){
	"unplugged": func(d device, t *testing.T) func() { return d.set(t, "unplugged", 1) },
	"removed":   func(d device, t *testing.T) func() { return d.set(t, "removed", 1) },
	"hung":      device.hang,
}

// numberedMessages sends numbered messages, some of them large, to an actor that checks their order. A call ends when its messages
// have arrived.
func (p *pair) numberedMessages() *load {
	var received atomic.Uint64
	pid, err := p.b.root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.BytesValue); ok {
			want := fmt.Append(nil, received.Add(1), " ")
			assert.True(p.t, bytes.HasPrefix(m.Value, want), "message %s is missing, repeated or out of order", want)
			if c.Sender() != nil {
				c.Respond(wrapperspb.Bool(true))
			}
		}
	}), "ordered")
	require.NoError(p.t, err)
	pid, sent := actor.NewPID(p.b.Address(), pid.Id), 0
	next := func(padding int) *wrapperspb.BytesValue {
		sent++
		return wrapperspb.Bytes(append(fmt.Append(nil, sent, " "), make([]byte, padding)...))
	}
	return startLoad(p.t, func() error {
		for _, padding := range []int{0, 100, 200 * kib, 0, 4 * kib} {
			p.a.root.Send(pid, next(padding))
		}
		_, err := p.a.root.RequestFuture(pid, next(0), patience).Result()
		return err
	})
}

// checkedTransfers puts and gets a new value each time, without copies, and checks the target's memory as soon as the put completes.
func (p *pair) checkedTransfers() *load {
	const size = 512 * kib
	remote, local := p.b.register(p.t, make([]byte, size), readWrite), p.a.register(p.t, make([]byte, 2*size), rma.RemoteRead).Bytes()
	from, into, value := local[:size], local[size:], byte(0)
	return startLoad(p.t, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if !bytes.Equal(from, remote.Bytes()) || !bytes.Equal(from, into) {
			return errors.New("memory changed after its operation had completed")
		}
		value++
		copy(from, filled(size, value))
		if err := p.Put(ctx, remote.Key(), 0, from); err != nil {
			return err
		}
		if !bytes.Equal(from, remote.Bytes()) {
			return errors.New("a put completed before its bytes were visible")
		}
		return p.Get(ctx, remote.Key(), 0, into)
	})
}

// Guarantees 1, 2, 5 and 6: each device of a rail fails in each way under load.
func TestFailuresLoseAndDuplicateNothing(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		for name, fault := range faults {
			for _, d := range []device{0, 1} {
				t.Run(d.name()+" "+name, func(t *testing.T) {
					p := connect(t, actors.Config{Policy: redial}, 2)
					messages, transfers := p.numberedMessages(), p.checkedTransfers()
					awaitProgress(t, messages, transfers)
					restarts, repair := p.restarts(), fault(d, t)
					eventually(t, "the rail has failed", func() bool { return p.restarts() > restarts })
					awaitProgress(t, messages)
					if name != "hung" { // a transfer waits if a hung device may still write for it
						awaitProgress(t, transfers)
					}
					repair()
					if name != "removed" { // its failed reconnects have earned the rail seconds of probation
						p.awaitRails(2)
					}
					awaitProgress(t, messages, transfers)
				})
			}
		}
	})
}

// Guarantee 7: a slow actor blocks its sender, and then gets every message.
func TestSlowActorAppliesBackpressure(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		p := connect(t, actors.Config{MaxMessage: 256 * kib, Window: mib}, 2)
		var received atomic.Int64
		proceed, release := context.WithCancel(context.Background())
		defer release()
		_, err := p.b.root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok {
				<-proceed.Done()
				received.Add(1)
			}
		}), "slow")
		require.NoError(t, err)
		sent, pid := int64(0), actor.NewPID(p.b.Address(), "slow")
		for ; sent < 1000; sent++ {
			if err = p.a.Send(timeout(t, 100*time.Millisecond), pid, make([]byte, 16*kib)); err != nil {
				break
			}
		}
		require.ErrorIs(t, err, rma.ErrWindowFull)
		release()
		eventually(t, "every accepted message is processed", func() bool { return received.Load() == sent })
	})
}

// Guarantee 8: rights and bounds hold although the HCA could reach the memory.
func TestAccessIsChecked(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		p := connect(t, steady, 1)
		memory := make([]byte, 128*kib)
		readable, writable := p.b.register(t, memory[:64*kib], rma.RemoteRead), p.b.register(t, memory[64*kib:96*kib], rma.RemoteWrite)
		p.awaitWrites(writable.Key(), make([]byte, 32*kib), 1)
		require.ErrorIs(t, p.Put(deadline(t), readable.Key(), 0, filled(32*kib, 1)), rma.ErrRights)
		require.ErrorIs(t, p.Put(deadline(t), writable.Key(), 16*kib, filled(32*kib, 1)), rma.ErrBounds)
		require.ErrorIs(t, p.Get(deadline(t), writable.Key(), 0, make([]byte, 32*kib)), rma.ErrRights)
		require.Zero(t, bytes.Count(memory, []byte{1}))
	})
}

// Guarantees 3 and 4. Every round registers the same memory anew, and the devices give it the same key again. In turn, the region
// has one piece, a boundary within the canceled put, and one within the revoked put.
func TestCancelAndRevokeLandNoLateByte(t *testing.T) {
	rounds := 25
	if *long {
		rounds = 500
	}
	for _, model := range []string{"mlx5", "bnxt_re"} {
		t.Run(model, func(t *testing.T) {
			for d := range device(4) {
				for setting, value := range models[model] {
					d.set(t, setting, value)
				}
				d.set(t, "max_mr_size", pieceSize)
				d.set(t, "window_tags", 1)
				d.set(t, "jitter_us", 1000)
				d.set(t, "packet_us", 20)
			}
			r := &cancelRounds{pair: connect(t, actors.Config{Policy: redial}, 2), random: rand.New(rand.NewPCG(testenv.Seed(t), 0)),
				memory: make([]byte, pieceSize+2*roundSize)}
			for i := range rounds {
				r.round([]uint64{0, pieceSize - roundSize/2, pieceSize - 3*roundSize/2}[i%3])
			}
			t.Logf("%d rounds, %d hangs, %d puts canceled, %d stopped by Revoke, %d reconnects, 0 late bytes",
				rounds, r.hangs, r.canceled, r.revoked, r.restarts())
			require.Positive(t, r.canceled)
			require.Positive(t, r.revoked)
		})
	}
}

const roundSize = 256 * kib

// What the puts of a round write.
const (
	current byte = iota
	canceled
	revoked
)

type cancelRounds struct {
	*pair
	random                   *rand.Rand
	memory                   []byte
	hangs, canceled, revoked int
}

// round cancels one put and revokes the region under another, each into its own half of the memory. Then it uses the revoked key again,
// when the same memory has a new region.
func (r *cancelRounds) round(at uint64) {
	t := r.t
	memory := r.memory[:at+2*roundSize]
	first, second := memory[at:][:roundSize], memory[at+roundSize:]
	region := r.b.register(t, memory, readWrite)
	require.NoError(t, r.Put(deadline(t), region.Key(), at, filled(2*roundSize, current)))

	recovered := r.disturb()
	op := r.StartPut(region.Key(), at, filled(roundSize, canceled))
	r.pause()
	require.NoError(t, op.Cancel(deadline(t)))
	if errors.Is(op.Err(), rma.ErrCanceled) {
		r.canceled++
	}
	clear(first)
	<-recovered

	recovered = r.disturb()
	op = r.StartPut(region.Key(), at+roundSize, filled(roundSize, revoked))
	if r.random.IntN(2) == 0 { // otherwise the initiator does not learn of the revocation, and keeps the key
		require.NoError(t, op.Wait(deadline(t)))
	}
	r.pause()
	require.NoError(t, region.Revoke())
	clear(second)
	next := r.b.register(t, memory, readWrite)
	require.Zero(t, bytes.Count(first, []byte{canceled}), "bytes landed after Cancel")
	require.NoError(t, r.Put(deadline(t), next.Key(), at, filled(roundSize, current)))
	if err := op.Wait(deadline(t)); err != nil {
		require.ErrorIs(t, err, rma.ErrRevoked)
		r.revoked++
	}
	err := r.Put(deadline(t), region.Key(), at+roundSize, filled(roundSize, revoked))
	<-recovered
	require.NoError(t, next.Revoke())
	require.Zero(t, bytes.Count(second, []byte{revoked}), "bytes landed after Revoke")
	require.ErrorIs(t, err, rma.ErrRevoked)
}

func (r *cancelRounds) pause() { time.Sleep(time.Duration(r.random.IntN(3000)) * time.Microsecond) }

// disturb may hang a random device's firmware, or all of it, for a while. The channel is closed when it has recovered.
func (r *cancelRounds) disturb() <-chan struct{} {
	recovered, d := make(chan struct{}), device(r.random.IntN(4))
	length := time.Duration(r.random.IntN(30)) * time.Millisecond
	var resume func()
	switch n := r.random.IntN(20); {
	case n < 4:
		resume = d.set(r.t, "firmware_hung", 1)
	case n < 7:
		resume = d.hang(r.t)
	case n < 8: // long enough for a failover
		resume, length = d.hang(r.t), length+300*time.Millisecond
	default:
		close(recovered)
		return recovered
	}
	r.hangs++
	time.AfterFunc(length, func() {
		resume()
		close(recovered)
	})
	return recovered
}

func TestStandbyCarriesOnlyWhileTheActiveDeviceIsDown(t *testing.T) {
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			p := withStandby(t)
			key, data := p.b.register(t, make([]byte, mib), readWrite).Key(), make([]byte, mib)
			onStandby := device(3).since("written_bytes")
			p.awaitWrites(key, data, 1)
			require.Zero(t, onStandby())

			repair := fault(0, t)
			p.awaitWrites(key, data, 3)
			repair()
			p.awaitWrites(key, data, 1)
		})
	}
}

func TestDrainedDeviceCarriesNothingAndMayBeRemoved(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		p := connect(t, actors.Config{Policy: redial, Health: steady.Health}, 2)
		messages, transfers := p.numberedMessages(), p.checkedTransfers()
		key, data := p.b.register(t, make([]byte, 4*mib), readWrite).Key(), make([]byte, 4*mib)
		p.awaitWrites(key, data, 1, 3)
		nic := p.a.Snapshot().NICs[0].Name
		require.NoError(t, p.a.Drain(deadline(t), nic))
		written := device(1).since("written_bytes")
		awaitProgress(t, messages, transfers)
		require.Zero(t, written())

		replace := device(0).set(t, "removed", 1)
		awaitProgress(t, messages, transfers)
		replace()
		require.NoError(t, p.a.Undrain(nic))
		p.awaitWrites(key, data, 1)
	})
}
