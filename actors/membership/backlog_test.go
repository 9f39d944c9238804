package membership_test

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/membership"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/snapshot"
)

const jobTime = 100 * time.Millisecond

// workshop has the members 0 to 2 and a client. Member 0 has a grain that moves to member 2 once that has started again.
type workshop struct {
	*actorstest.Cluster
	t             *testing.T
	clusters      [4]*cluster.Cluster
	grain         *actor.PID
	done, stopped atomic.Int64
}

func inWorkshop(t *testing.T, test func(*workshop), options ...actor.PropsOption) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in onSite
	bubble.Test(t, func(t *testing.T) {
		w := &workshop{t: t}
		w.Cluster = actorstest.New(t, 4, actorstest.Configure(func(i int, cfg *actors.Config) {
			cfg.Setup = func(n *actors.Node) (err error) {
				var kinds []*cluster.Kind
				if i != client {
					kinds = append(kinds, cluster.NewKind("worker", actor.PropsFromFunc(w.work, options...)))
				}
				w.clusters[i], err = membership.Join(n, "shop", joinConfig, cluster.WithKinds(kinds...))
				return err
			}
		}))
		time.Sleep(time.Second)
		var identities []string
		for i := range 40 {
			if identity := strconv.Itoa(i*7919) + "-worker"; w.clusters[client].Get(identity, "worker").GetAddress() == w.Node(2).Address() {
				identities = append(identities, identity)
			}
		}
		require.NoError(t, w.Stop(2))
		for w.grain.GetAddress() != w.Node(0).Address() {
			w.grain, identities = w.clusters[client].Get(identities[0], "worker"), identities[1:]
		}
		test(w)
	})
}

func (w *workshop) work(c actor.Context) {
	if _, ok := c.Message().(*actor.Stopping); ok && c.Self().Equal(w.grain) {
		w.stopped.Add(1)
	}
	job, _ := c.Message().([]byte)
	switch name, count, _ := strings.Cut(string(job), " "); name {
	case "job":
		time.Sleep(jobTime)
		w.done.Add(1)
	case "export":
		time.Sleep(12 * time.Second)
		w.done.Add(1)
	case "store":
		time.Sleep(jobTime)
		actors.Await(c, sleep(time.Second), func(bool, error) { w.done.Add(1) })
	case "split":
		actors.Await(c, sleep(3*time.Second), func(bool, error) {
			jobs, _ := strconv.Atoi(count)
			for range jobs {
				c.Send(c.Self(), []byte("job"))
			}
		})
	case "poll":
		w.done.Add(-1)
		actors.Await(c, sleep(4*time.Second), func(bool, error) {
			w.done.Add(1)
			c.Send(c.Self(), job)
		})
	case "loop":
		time.Sleep(jobTime)
		c.Send(c.Self(), job)
	}
}

func sleep(d time.Duration) func(context.Context) (bool, error) {
	return func(context.Context) (bool, error) {
		time.Sleep(d)
		return true, nil
	}
}

func (w *workshop) send(job string, times int) {
	for range times {
		require.NoError(w.t, w.Node(client).Send(w.t.Context(), w.grain, []byte(job)))
	}
	time.Sleep(10 * time.Millisecond)
}

func (w *workshop) lost() int64 { return int64(w.Node(0).Snapshot().Actors.Lost[snapshot.LostNoActor]) }

func (w *workshop) shutdown(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	return w.Node(0).Shutdown(ctx)
}

func TestJoinCutsOffNoBacklog(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, k := range map[string]struct {
		job     string
		times   int
		mailbox actor.MailboxProducer
	}{
		"from a peer":                {"job", 200, actor.Unbounded()},
		"whose jobs end in an Await": {"store", 200, actor.Unbounded()},
		"that the grain makes later": {"split 200", 1, actor.Unbounded()},
		"in a bounded mailbox":       {"split 200", 1, actor.Bounded(256)},
		"in one that could drop":     {"split 200", 1, actor.BoundedDropping(256)},
		"in Railyard's mailbox":      {"split 200", 1, actors.Mailbox()},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.send(k.job, k.times)
				w.Restart(2)
				time.Sleep(23 * time.Second)
				require.EqualValues(w.t, 200, w.done.Load())
				require.EqualValues(w.t, 1, w.stopped.Load())
				require.Zero(w.t, w.lost())
			}, actor.WithMailbox(k.mailbox))
		})
	}
}

func TestMovingGrainCatchesUpWithASteadySender(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	inWorkshop(t, func(w *workshop) {
		w.send("job", 150)
		sent := int64(150)
		go w.Restart(2)
		for began := time.Now(); w.stopped.Load() == 0; time.Sleep(2*jobTime - 10*time.Millisecond) {
			require.Less(w.t, time.Since(began), 35*time.Second)
			w.send("job", 1)
			sent++
		}
		require.InDelta(w.t, sent, w.done.Load(), 1)
		require.Equal(w.t, sent, w.done.Load()+w.lost())
	})
}

func TestBacklogThatNeverShrinksDoesNotKeepAGrain(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.send("loop", 3)
		w.Restart(2)
		time.Sleep(3 * time.Second)
		require.EqualValues(w.t, 1, w.stopped.Load())
		require.EqualValues(w.t, 3, w.lost())
	})
}

func TestLoopEndsBetweenItsStepsAndIsNoLoss(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, loop := range []string{"loop", "poll"} {
		for _, mailbox := range []actor.MailboxProducer{actor.Unbounded(), actor.Bounded(8), actors.Mailbox()} {
			inWorkshop(t, func(w *workshop) {
				w.send(loop, 1)
				require.NoError(w.t, w.shutdown(25*time.Second))
				require.Zero(w.t, w.done.Load(), "an Await is open")
				require.Zero(w.t, w.lost())
			}, actor.WithMailbox(mailbox))
		}
	}
}

func TestLeaveFinishesABacklogThatFitsItsDeadline(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for job, times := range map[string]int{"job": 400, "export": 3} {
		inWorkshop(t, func(w *workshop) {
			w.send(job, times)
			require.NoError(w.t, w.shutdown(time.Minute))
			require.EqualValues(w.t, times, w.done.Load())
		})
	}
}

func TestBacklogThatALeaveCutsOffIsCountedAndIsAnError(t *testing.T) {
	for job, times := range map[string]int{"job": 200, "split 200": 1} {
		inWorkshop(t, func(w *workshop) {
			w.send(job, times)
			require.ErrorContains(w.t, w.shutdown(10*time.Second), "lost during the shutdown")
			require.EqualValues(w.t, 1, w.stopped.Load())
			require.NotZero(w.t, w.lost())
			require.EqualValues(w.t, 200, w.done.Load()+w.lost())
		})
	}
}
