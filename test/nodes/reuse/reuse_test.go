package reuse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/group"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// use is one call of a function.
type use struct {
	*site
	ctx    context.Context
	from   *actors.Node
	to     int // the node
	form   int
	memory []byte
}

func (u use) message() any      { return forms[u.form](u.memory) }
func (u use) store() *actor.PID { return u.Node(u.to).PID("store") }

// written passes on what a put has written, once that has had time to arrive.
func (u use) written(err error) error {
	overwrite(u.memory)
	time.Sleep(time.Second)
	target := u.site.memory[u.to][:len(u.memory)]
	u.keep(bytes.ReplaceAll(target, []byte{0}, nil))
	clear(target)
	return err
}

// function passes memory to the API. After nil, all of it must arrive.
type function struct {
	name    string
	maxSize int
	call    func(u use) error
}

var functions = []function{
	{"Node.Send", maxSize, func(u use) error { return u.from.Send(u.ctx, u.store(), u.message()) }},
	{"Node.Send in an envelope", maxSize, func(u use) error {
		return u.from.Send(u.ctx, u.store(), &actor.MessageEnvelope{Header: map[string]string{"a": "b"}, Message: u.message()})
	}},
	{"plain Send", maxSize, func(u use) error { // to a local actor, this is protoactor's alone
		u.from.ActorSystem().Root.Send(u.Node(1).PID("store"), u.message())
		return nil
	}},
	{"RequestFuture", maxSize, func(u use) error {
		future := u.from.ActorSystem().Root.RequestFuture(u.Node(1).PID("store"), u.message(), time.Minute)
		overwrite(u.memory)
		return future.Wait()
	}},
	{"Ask", maxSize, func(u use) error { return errorOf(u.from.Ask(u.ctx, u.store(), u.message())) }},
	{"AskAsync", maxSize, func(u use) error {
		return u.from.AskAsync(context.WithoutCancel(u.ctx), u.store(), u.message(), u.Node(0).PID("store"), nil)
	}},
	{"Respond", maxSize, func(u use) error {
		reply, err := u.from.Ask(u.ctx, u.store(), fetch{len(u.memory), u.form})
		u.keep(memoryOf(reply))
		return err
	}},
	{"grain.Ask", maxSize, func(u use) error {
		return errorOf(grain.Ask[any](u.ctx, u.from, u.members[0], fmt.Sprint(len(u.memory)), "grain", u.message()))
	}},
	{"Publish", maxSize, func(u use) error {
		return errorOf(u.members[0].Publisher().Publish(u.ctx, fmt.Sprint("topic", u.to), wrapperspb.Bytes(u.memory)))
	}},
	{"Notify", 20 << 10, func(u use) error {
		return u.from.Put(u.ctx, u.regions[u.to], 0, make([]byte, 1<<20), rma.Notify(u.store(), u.message()))
	}},
	{"Put", maxSize, func(u use) error { return u.written(u.from.Put(u.ctx, u.regions[u.to], 0, u.memory)) }},
	{"PutV", maxSize, func(u use) error {
		half := len(u.memory) / 2
		return u.written(u.from.PutV(u.ctx, u.regions[u.to], []rma.Piece{{Data: u.memory[:half]}, {Offset: uint64(half), Data: u.memory[half:]}}))
	}},
	{"stream", maxSize, func(u use) error {
		conn, err := u.from.Dial(context.WithoutCancel(u.ctx), u.Node(1).Address(), "store")
		if err != nil {
			return err
		}
		deadline, _ := u.ctx.Deadline()
		err = errors.Join(conn.SetWriteDeadline(deadline), errorOf(conn.Write(u.memory)))
		overwrite(u.memory)
		return errors.Join(err, conn.Close())
	}},
	{"AskAll", maxSize, func(u use) error { return errorOf(group.AskAll[any](u.ctx, u.groups[u.to], u.message())) }},
	{"AskQuorum", maxSize, func(u use) error { return errorOf(group.AskQuorum[any](u.ctx, u.groups[u.to], 1, u.message())) }},
	{"AskOne", maxSize, func(u use) error { return errorOf(group.AskOne[any](u.ctx, u.groups[u.to], u.message())) }},
	{"Broadcast of a message", 20 << 10, func(u use) error { return u.groups[u.to].Broadcast(u.ctx, u.message()) }},
	{"Broadcast of memory", maxSize, func(u use) error {
		region := must(u.from.Register(u.memory, rma.RemoteRead))
		return errors.Join(u.groups[u.to].Broadcast(u.ctx, nil, u.from.Ref(region)), region.Revoke())
	}},
}

func errorOf[T any](_ T, err error) error { return err }

func TestMemoryCanBeReusedOnceAFunctionHasReturned(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	seed := testenv.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		for i, f := range functions {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			for n := range 4 * len(forms) {
				size := int(math.Pow(float64(f.maxSize), math.Sqrt(random.Float64())))
				if edges := []int{1, f.maxSize}; n < len(edges) {
					size = edges[n]
				}
				limit := time.Minute
				if n/len(forms) >= 2 { // it ends at any step, up to the last byte
					limit = time.Duration(random.Float64() * (3e6 + 10*float64(size)))
				}
				u := use{site: s, from: s.Node(0).Node, to: n / len(forms) % 2, form: n % len(forms), memory: bytes.Repeat([]byte{sent}, size)}
				if fault := u.try(f, limit); fault != "" {
					t.Errorf("%s to node %d, %T of %d bytes, within %v: %s", f.name, u.to, u.message(), size, limit, fault)
				}
			}
		}
	})
}

// try calls a function, overwrites the memory, and judges what the receivers have got.
func (u use) try(f function, limit time.Duration) (fault string) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	u.ctx = ctx
	err := f.call(u)
	overwrite(u.memory)
	time.Sleep(time.Second)
	got := u.take()
	switch changed := len(got) - bytes.Count(got, []byte{sent}); {
	case changed > 0:
		return fmt.Sprintf("%d bytes have changed; the function returned %v", changed, err)
	case err != nil && limit == time.Minute:
		return err.Error()
	case err == nil && len(got) != len(u.memory), len(got) > len(u.memory):
		return fmt.Sprintf("%d bytes have arrived", len(got))
	}
	return ""
}
