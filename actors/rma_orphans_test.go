package actors_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rma"
)

// requesting spawns an actor that calls request for its first message of type T, and panics on a string.
func requesting[T any](n *actorstest.Node, request func(actor.Context)) *actor.PID {
	requested := false
	defer synctest.Wait()
	return n.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(T); ok && !requested {
			requested = true
			request(ctx)
		}
		if m, ok := ctx.Message().(string); ok {
			panic(m)
		}
	}))
}

func stopped(n *actorstest.Node, pid *actor.PID) *actor.PID {
	n.System.Root.Stop(pid)
	synctest.Wait()
	return pid
}

func restarted(n *actorstest.Node, pid *actor.PID) *actor.PID {
	n.System.Root.Send(pid, "a bug")
	synctest.Wait()
	return pid
}

// requesterEnds each send a request to an endpoint from a sender that then ends, and return that sender.
var requesterEnds = map[string]func(n *actorstest.Node, to *actor.PID, request any) *actor.PID{
	"stop": func(n *actorstest.Node, to *actor.PID, request any) *actor.PID {
		return stopped(n, requesting[*actor.Started](n, func(ctx actor.Context) { ctx.Request(to, request) }))
	},
	"request in Stopping": func(n *actorstest.Node, to *actor.PID, request any) *actor.PID {
		return stopped(n, requesting[*actor.Stopping](n, func(ctx actor.Context) { ctx.Request(to, request) }))
	},
	"request in Stopped": func(n *actorstest.Node, to *actor.PID, request any) *actor.PID {
		return stopped(n, requesting[*actor.Stopped](n, func(ctx actor.Context) { ctx.Request(to, request) }))
	},
	"restart": func(n *actorstest.Node, to *actor.PID, request any) *actor.PID {
		return restarted(n, requesting[*actor.Started](n, func(ctx actor.Context) { ctx.Request(to, request) }))
	},
	"timeout": func(n *actorstest.Node, to *actor.PID, request any) *actor.PID {
		future := n.System.Root.RequestFuture(to, request, time.Millisecond)
		time.Sleep(2 * time.Millisecond)
		return future.PID()
	},
}

// transferRequests each request a transfer of all of local, with ID 1.
var transferRequests = map[string]func(key rma.Key, local []byte) any{
	"put":  func(key rma.Key, local []byte) any { return &rma.Put{ID: 1, Key: key, Data: local} },
	"get":  func(key rma.Key, local []byte) any { return &rma.Get{ID: 1, Key: key, Dst: local} },
	"putv": func(key rma.Key, local []byte) any { return rma.PutV{ID: 1, Key: key, Pieces: halves(local)} },
	"getv": func(key rma.Key, local []byte) any { return rma.GetV{ID: 1, Key: key, Pieces: halves(local)} },
}

func halves(b []byte) []rma.Piece {
	half := len(b) / 2
	return []rma.Piece{{Data: b[:half]}, {Offset: uint64(half), Data: b[half:]}}
}

func TestOperationsOutliveTheirRequester(t *testing.T) {
	for how, end := range requesterEnds {
		t.Run(how, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				const size = 1 << 20
				for kind, request := range transferRequests {
					for _, cancel := range []bool{false, true} {
						e, region := exposed(t, c, size)
						local := make([]byte, size)
						sender := end(c.Node(0), e.PID(), request(region.Key(), local))
						if cancel {
							c.Node(0).System.Root.RequestWithCustomSender(e.PID(), &rma.Cancel{ID: 1}, sender)
						}
						require.NoError(t, e.Flush(t.Context()))
						require.NoError(t, region.Revoke())
						require.Equal(t, !cancel, bytes.Equal(local, region.Bytes()), "%s, canceled: %t", kind, cancel)
					}
				}
			})
		})
	}
}

func TestOrphanedCarriesTheResultAndKeepsOutOfTheSuccessorsWay(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		e, region := exposed(t, c, slowSize)
		_, revoked := exposed(t, c, slowSize)
		root, results := c.Node(0).System.Root, make(chan any, 9)
		client := root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *rma.Put, *rma.Cancel:
				ctx.Request(e.PID(), m)
			case *rma.Done, *rma.Orphaned:
				results <- m
			case string:
				panic(m)
			}
		}))
		root.Send(client, &rma.Put{ID: 1, Key: region.Key(), Data: make([]byte, slowSize)})
		root.Send(client, &rma.Put{ID: 2, Key: revoked.Key(), Data: make([]byte, slowSize), Options: []rma.Option{rma.Fence()}})
		restarted(c.Node(0), client)
		require.NoError(t, revoked.Revoke())

		root.Send(client, &rma.Put{ID: 1, Key: revoked.Key(), Data: []byte{0}})
		root.Send(client, &rma.Cancel{ID: 1})
		time.Sleep(time.Minute)
		orphans := map[uint64]error{}
		require.Len(t, results, 3)
		for range 3 {
			if m, ok := (<-results).(*rma.Orphaned); ok {
				orphans[m.ID] = m.Err
			}
		}
		require.Len(t, orphans, 2)
		require.NoError(t, orphans[1], "the Cancel was for the successor's put")
		require.ErrorIs(t, orphans[2], rma.ErrRevoked)
	})
}

// The pool has room for one buffer, which ends with the requester during an outage.
func TestOrphanNeverTouchesTheNextUsersBuffer(t *testing.T) {
	for how, end := range map[string]func(*actorstest.Node, *actor.PID) *actor.PID{"stop": stopped, "restart": restarted} {
		for kind, request := range transferRequests {
			t.Run(how+"/"+kind, func(t *testing.T) {
				onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
					const size, outage = 1 << 20, 2 * time.Second
					e, region := exposed(t, c, size)
					pool, began := newPool(t, c.Node(0), size), time.Now()
					c.Partition(1)
					time.AfterFunc(outage, c.Heal)
					end(c.Node(0), requesting[*actor.Started](c.Node(0), func(ctx actor.Context) {
						ctx.Request(e.PID(), request(region.Key(), lease(t, pool, size, actors.OwnedBy(ctx.Self())).Bytes()))
					}))

					next, twos := lease(t, pool, size).Bytes(), bytes.Repeat([]byte{2}, size)
					waited := time.Since(began)
					copy(next, twos)
					require.NoError(t, e.Flush(t.Context()))
					require.NoError(t, region.Revoke())
					require.True(t, bytes.Equal(twos, next), "the next user's bytes")
					if kind == "put" || kind == "putv" {
						require.True(t, allZero(region.Bytes()), "the target has the first user's bytes")
					} else {
						require.Less(t, waited, outage/2, "a get that nobody can read holds no memory")
					}
				})
			})
		}
	}
}
