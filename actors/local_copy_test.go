package actors_test

import (
	"bufio"
	"bytes"
	"io"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
)

type (
	linked struct {
		Next   *linked
		Values map[string][]int
		Sum    *big.Int
		Any    any
		Shared *guarded
		Result *int `json:"-"`
	}
	guarded struct {
		sync.Mutex
		Count int
	}
)

func TestLocalActorGetsACopyOfTheDataAndSharesTheRest(t *testing.T) {
	onCluster(t, 1, func(c *actors.Config) { c.JSONTypes = map[string]any{"linked": &linked{}} }, func(t *testing.T, c *actorstest.Cluster) {
		sent := &linked{Values: map[string][]int{"a": {1}}, Sum: big.NewInt(5), Any: io.EOF, Shared: new(guarded), Result: new(int)}
		sent.Next = sent
		got, err := actors.Ask[*linked](t.Context(), c.Node(0).Node, echoing(c.Node(0)), sent)
		require.NoError(t, err)
		sent.Values["a"][0] = 2
		sent.Sum.SetInt64(6)
		require.Equal(t, []int{1}, got.Values["a"])
		require.EqualValues(t, 5, got.Sum.Int64())
		require.Same(t, got, got.Next)
		require.Same(t, io.EOF, got.Any)
		require.Same(t, sent.Shared, got.Shared)
		require.Same(t, sent.Result, got.Result)

		unregistered := &struct{ Result []int }{}
		reply, err := c.Node(0).Ask(t.Context(), echoing(c.Node(0)), unregistered)
		require.NoError(t, err)
		require.Same(t, unregistered, reply)
	})
}

func TestCopyOfACallersPIDStillLeadsToItsCall(t *testing.T) {
	onCluster(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		n := c.Node(0)
		worker := n.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if m, ok := c.Message().(*router.Routees); ok {
				c.Send(m.GetPIDs()[0], marked)
			}
		}))
		front := serving(n, func(c actor.Context, _ []byte) {
			require.NoError(t, n.Send(t.Context(), worker, &router.Routees{PIDs: []*actor.PID{c.Sender()}}))
		})
		n.System.EventStream.Subscribe(func(event any) {
			if dead, ok := event.(*actor.DeadLetterEvent); ok {
				t.Errorf("a dead letter for %v", dead.PID)
			}
		})
		reply, err := n.Ask(within(t, time.Second), front, marked)
		require.NoError(t, err)
		require.Equal(t, marked, reply)
	})
}

// videoFrame has its own serializer, which carries only Body and the buffer of log.
type videoFrame struct {
	Body    *bytes.Buffer
	log     *strings.Builder
	Input   *bufio.Reader
	ReplyTo *actor.PID
	Attempt int
}

type frameSerializer struct{}

func (frameSerializer) Name() string { return "frame" }

func (frameSerializer) TypeName(message any) string {
	if _, ok := message.(videoFrame); ok {
		return "frame"
	}
	return ""
}

func (frameSerializer) Encode(message any) ([]byte, error) {
	u := message.(videoFrame)
	if u.Body.Len() == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return []byte(u.Body.String() + "/" + u.log.String()), nil
}

func (frameSerializer) Decode(_ string, payload []byte) (any, error) {
	body, log, _ := bytes.Cut(payload, []byte("/"))
	u := videoFrame{Body: bytes.NewBuffer(body), log: new(strings.Builder)}
	u.log.Write(log)
	return u, nil
}

func TestLocalCopyHasWhatItsSerializerCarriesAndSharesTheRest(t *testing.T) {
	onCluster(t, 1, func(c *actors.Config) { c.Serializers = []actors.Serializer{frameSerializer{}} }, func(t *testing.T, c *actorstest.Cluster) {
		echo := echoing(c.Node(0))
		sent := videoFrame{Body: bytes.NewBufferString("body"), log: new(strings.Builder), Input: bufio.NewReader(nil), ReplyTo: echo, Attempt: 2}
		sent.log.WriteString("log")
		got, err := actors.Ask[videoFrame](t.Context(), c.Node(0).Node, echo, sent)
		require.NoError(t, err)
		sent.Body.Reset()
		sent.log.Reset()
		require.Equal(t, "body log", got.Body.String()+" "+got.log.String())
		require.Same(t, sent.Input, got.Input)
		require.Same(t, echo, got.ReplyTo)
		require.Equal(t, 2, got.Attempt)
		require.ErrorIs(t, c.Node(0).Send(t.Context(), echo, sent), io.ErrUnexpectedEOF)
	})
}
