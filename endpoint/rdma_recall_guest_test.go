//go:build guest

package endpoint

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
)

// The NIC's counter is the measure, because it includes what the HCA reads without its node's knowledge.
func TestGuestACanceledGetStops(t *testing.T) {
	const size, small = 8 << 20, 64 << 10
	bd, kind := verbsBed(t, 1, verbs.Config{})
	source := bd.b.register(t, size, rma.RemoteRead|rma.RemoteWrite)
	registered := bd.a.register(t, size, rma.RemoteRead).Bytes()
	awaitZeroCopy(t, bd, kind, source.Key(), registered[:small], registered[small:2*small])
	cable := bd.cables[0].(*guestCable)
	for name, into := range map[string][]byte{"in place": registered, "copied": make([]byte, size)} {
		before := cable.Sent(back)
		op := bd.ab.StartGet(source.Key(), 0, into)
		eventually(t, "the reply has begun", func() (bool, any) { return cable.Sent(back) > before+small, nil })
		_ = op.Cancel(t.Context()) // Wait has the result
		require.ErrorIs(t, op.Wait(t.Context()), rma.ErrCanceled)
		eventually(t, "the link is quiet", func() (bool, any) {
			sent := cable.Sent(back)
			time.Sleep(300 * time.Millisecond)
			return cable.Sent(back) < sent+4096, nil
		})
		sent := cable.Sent(back) - before
		t.Logf("%s: %d of %d bytes were sent", name, sent, size)
		require.Less(t, sent, uint64(size/4))
		require.NoError(t, bd.ab.Get(t.Context(), source.Key(), 0, into[:small]))
	}
}

// The work has to arrive while the silent rail still has its queue pair, since afterwards a failover would explain it.
func TestGuestSmallWorkPassesASilentRail(t *testing.T) {
	bd, _ := verbsBed(t, 2, verbs.Config{})
	for name, work := range map[string]func(size int){"message": oneMessage(t, bd), "put": onePut(t, bd)} {
		for _, size := range []int{64, 2 << 10} {
			t.Logf("a %s of %d bytes", name, size)
			for round := 0; !passSilentCable(t, bd, bd.cables[round%2], func() { work(size) }); round++ {
				require.Less(t, round, 16, "no work was recalled")
			}
		}
	}
}

// passSilentCable does work while a cable loses all packets, and reports whether it was recalled. If not, it has taken the other cable.
func passSilentCable(t *testing.T, bd *bed, c cable, work func()) (recalled bool) {
	for range 10 { // longer than a queue pair needs to recover from the previous round
		work()
		time.Sleep(30 * time.Millisecond)
	}
	bd.allUp()
	rails, before := bd.ab.Rails(), bd.ab.Stats().CopiedBytes
	c.BlackHole(forth)
	c.BlackHole(back)
	defer c.Heal()
	begin := time.Now()
	work()
	recalled = bd.ab.Stats().CopiedBytes > before
	t.Logf("%s, recalled: %t", time.Since(begin), recalled)
	for i, r := range bd.ab.Rails() {
		require.Equal(t, rails[i].Restarts, r.Restarts, "the work has waited for a failover")
	}
	return recalled
}

func oneMessage(t *testing.T, bd *bed) func(size int) {
	const target = "listener"
	to, sender, kind := outbound.NewName(target), outbound.NewName(bd.a.Address()+"/me"), outbound.NewName(numberedType)
	return func(size int) {
		payload, seq := make([]byte, size), bd.b.arrived(target)
		stamp(target, seq, payload)
		require.NoError(t, bd.a.Route(bd.b.Address()).Send(t.Context(), &outbound.Message{Target: to, Sender: sender, Type: kind, Payload: payload}))
		eventually(t, "the message has arrived", func() (bool, any) { return bd.b.arrived(target) > seq, nil })
	}
}

func onePut(t *testing.T, bd *bed) func(size int) {
	region, round := bd.b.register(t, 64<<10, rma.RemoteWrite), uint64(0)
	require.NoError(t, bd.ab.Put(t.Context(), region.Key(), 0, make([]byte, 64<<10))) // so that RDMA writes would be possible
	return func(size int) {
		data := make([]byte, size)
		round++
		fill(data, round)
		require.NoError(t, bd.ab.Put(t.Context(), region.Key(), 0, data))
		require.Equal(t, data, region.Bytes()[:size])
	}
}

// A new bed for each try, because a rail is fenced early only once a minute.
func TestGuestWritesPassASilentRail(t *testing.T) {
	for _, kind := range []string{"put", "get"} {
		fenced := false
		for try := 0; !fenced && !t.Failed(); try++ {
			require.Less(t, try, 8, "no rail was fenced early")
			t.Run(kind, func(t *testing.T) { fenced = transferAcrossSilence(t, kind == "get") })
		}
	}
}

// transferAcrossSilence repeats a transfer while a cable begins to lose its packets, and reports whether that has caused an early fence.
func transferAcrossSilence(t *testing.T, get bool) (fenced bool) {
	const size = 64 << 10
	bd, kind := verbsBed(t, 2, verbs.Config{})
	remote, local := bd.b.register(t, size, rma.RemoteRead|rma.RemoteWrite), bd.a.register(t, 2*size, rma.RemoteRead).Bytes()
	awaitZeroCopy(t, bd, kind, remote.Key(), local[:size], local[size:])
	from, to, transfer := local[:size], remote.Bytes(), bd.ab.Put
	if get {
		from, to, transfer = to, from, bd.ab.Get
	}
	repeat := func(first, count uint64) (longest time.Duration) {
		for round := first; round < first+count; round++ {
			fill(from, round)
			begin := time.Now()
			require.NoError(t, transfer(t.Context(), remote.Key(), 0, local[:size]))
			longest = max(longest, time.Since(begin))
			require.Equal(t, from, to)
		}
		return longest
	}
	repeat(0, 30)
	busy := busierCable(bd, func() { repeat(30, 1) })
	defer busy.Heal()
	busy.BlackHole(back)
	if !get { // a lost request is recalled, and then no reply is stranded
		busy.BlackHole(forth)
	}
	longest := repeat(31, 30)
	for _, event := range append(bd.a.events.of(rail.RailDown), bd.b.events.of(rail.RailDown)...) {
		fenced = fenced || errors.Is(event.Cause, session.ErrSilentHCAs)
	}
	t.Logf("the longest took %s, early fence: %t", longest, fenced)
	return fenced
}

// busierCable returns the one of two cables that has carried more bytes during the work.
func busierCable(bd *bed, work func()) cable {
	carried := func(i int) uint64 {
		c := bd.cables[i].(*guestCable)
		return c.Sent(forth) + c.Sent(back)
	}
	first, second := carried(0), carried(1)
	work()
	if carried(0)-first > carried(1)-second {
		return bd.cables[0]
	}
	return bd.cables[1]
}
