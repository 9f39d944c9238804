package actors_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rail"
	"railyard/snapshot"
)

type (
	withCents struct {
		To    string
		cents int
	}
	withName struct{ Name string }
	// rawText is written as it is, whatever its bytes are.
	rawText struct{ text string }
	// anyValue has a place for each way in which a string can reach JSON.
	anyValue struct {
		withName
		Names  []string
		ByName map[string]*withName
		Text   *rawText
		Raw    json.RawMessage `json:",omitempty"`
		Any    any
		Number float64
		Local  string `json:"-"`
	}
)

func (r rawText) MarshalText() ([]byte, error) { return []byte(r.text), nil }

func (r *rawText) UnmarshalText(text []byte) error {
	r.text = string(text)
	return nil
}

func TestStartRefusesTypesThatJSONDoesNotCarry(t *testing.T) {
	type shadowing struct {
		withName
		Name string
	}
	type codeError struct {
		wrappingError
		code int
	}
	for says, sample := range map[string]any{
		"unexported actors_test.withCents.cents": withCents{cents: 1},
		".Rows.cents":                            &struct{ Rows map[string][]*withCents }{},
		".Err":                                   struct{ Err error }{},
		".Done":                                  struct{ Done chan int }{},
		"the keys of":                            map[withName]int{},
		"withName.Name, since a second field":    shadowing{},
		"codeError.code":                         &codeError{code: 1},
	} {
		cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, JSONTypes: map[string]any{"sample": sample}}
		_, err := actors.Start(actors.NewSystem(), cfg)
		require.ErrorIs(t, err, actors.ErrConfig, says)
		require.ErrorContains(t, err, says)
	}
}

func TestJSONTypesMayHaveLocksTaggedFieldsAndTheirOwnEncoding(t *testing.T) {
	type tree struct {
		sync.Mutex
		*withName `json:"-"`
		Children  []*tree
		At        time.Time
		Sum       *big.Int
		Hosts     map[netip.Addr]bool
		cached    int `json:"-"`
	}
	onCluster(t, 2, func(c *actors.Config) { c.JSONTypes = map[string]any{"tree": &tree{cached: 1}} }, func(t *testing.T, c *actorstest.Cluster) {
		sent := &tree{Children: []*tree{{At: time.Unix(7, 0).UTC()}}, Sum: big.NewInt(9), Hosts: map[netip.Addr]bool{netip.IPv6Loopback(): true}}
		got, err := c.Node(0).Ask(within(t, time.Second), echoing(c.Node(1)), sent)
		require.NoError(t, err)
		require.Equal(t, sent, got)
	})
}

func echoing(n *actorstest.Node) *actor.PID {
	return copyOf(n.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if c.Sender() != nil {
			c.Respond(c.Message())
		}
	})))
}

func TestValueThatJSONWouldChangeIsNotSent(t *testing.T) {
	const latin1 = "caf\xe9"
	onCluster(t, 2, func(c *actors.Config) { c.JSONTypes = map[string]any{"value": anyValue{}} }, func(t *testing.T, c *actorstest.Cluster) {
		echo := echoing(c.Node(1))
		for _, sent := range []anyValue{
			{withName: withName{latin1}}, {Names: []string{"", latin1}}, {ByName: map[string]*withName{latin1: nil}},
			{ByName: map[string]*withName{"": {latin1}}}, {Text: &rawText{latin1}}, {Raw: json.RawMessage(`"` + latin1 + `"`)},
			{Any: []any{latin1}}, {Any: withCents{cents: 5}}, {Any: errors.New("private")}, {Number: math.NaN()},
		} {
			require.ErrorContains(t, c.Node(0).Send(t.Context(), echo, sent), "encoding message type", "%+v", sent)
		}
		sent := anyValue{withName: withName{"\uFFFD"}, Names: []string{`\ufffd`}, Text: &rawText{"é"}, Any: map[string]any{"a": nil}}
		local := sent
		local.Local = latin1
		got, err := c.Node(0).Ask(within(t, time.Second), echo, local)
		require.NoError(t, err)
		require.Equal(t, sent, got)
	})
}

func TestErrorThatJSONWouldChangeArrivesAsText(t *testing.T) {
	onCluster(t, 2, func(c *actors.Config) {
		c.JSONTypes = map[string]any{"wrapping": &wrappingError{}}
	}, func(t *testing.T, c *actorstest.Cluster) {
		failing := serving(c.Node(1), func(c actor.Context, _ []byte) { c.Respond(&wrappingError{Key: "caf\xe9"}) })
		_, err := c.Node(0).Ask(within(t, time.Second), copyOf(failing), marked)
		require.ErrorContains(t, err, "the actor answered: key caf")
		require.NotErrorAs(t, err, new(*wrappingError))
	})
}

func TestUnknownJSONTypeIsRefusedAndCounted(t *testing.T) {
	started := 0
	onCluster(t, 2, func(c *actors.Config) {
		if started++; started == 1 {
			c.JSONTypes = map[string]any{"name": withName{}}
		}
	}, func(t *testing.T, c *actorstest.Cluster) {
		echo := echoing(c.Node(1))
		require.NoError(t, c.Node(0).Send(t.Context(), echo, withName{}))
		time.Sleep(time.Second)
		for i := range 2 {
			require.EqualValues(t, 1, c.Node(i).Snapshot().Actors.Lost[snapshot.LostRefused])
		}
		_, err := c.Node(0).Ask(within(t, time.Second), echo, withName{})
		require.ErrorIs(t, err, actors.ErrUnknownType)
	})
}

func TestStructThatEmbedsProtobufLosesNoField(t *testing.T) {
	type tagged struct {
		*wrapperspb.StringValue
		Shard int `json:"-"`
	}
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		echo, key := echoing(c.Node(1)), wrapperspb.String("key")
		for _, header := range []map[string]string{nil, {actors.SerializerHeader: actors.SerializerJSON}} {
			err := c.Node(0).Send(t.Context(), echo, &actor.MessageEnvelope{Header: header, Message: &Routed{key, 7}})
			require.ErrorIs(t, err, actors.ErrNotProtobuf)
		}
		got, err := actors.Ask[*wrapperspb.StringValue](within(t, time.Second), c.Node(0).Node, echo, tagged{key, 7})
		require.NoError(t, err)
		require.Equal(t, "key", got.GetValue())
	})
}

// parsed has a decoder that derives its unexported fields, and keeps numbers exact.
type parsed struct {
	Children []*parsed
	Number   any
	At       map[time.Time]bool
	parent   *parsed
}

func (p *parsed) UnmarshalJSON(text []byte) error {
	type plain parsed
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	err := decoder.Decode((*plain)(p))
	for _, child := range p.Children {
		child.parent = p
	}
	return err
}

func TestDecoderMayDeriveUnexportedFields(t *testing.T) {
	onCluster(t, 2, func(c *actors.Config) { c.JSONTypes = map[string]any{"parsed": &parsed{}} }, func(t *testing.T, c *actorstest.Cluster) {
		sent := &parsed{Children: []*parsed{{}}, Number: int64(1<<60 + 1), At: map[time.Time]bool{time.Now(): true}}
		got, err := actors.Ask[*parsed](within(t, time.Second), c.Node(0).Node, echoing(c.Node(1)), sent)
		require.NoError(t, err)
		require.Same(t, got, got.Children[0].parent)
		require.Equal(t, json.Number("1152921504606846977"), got.Number)
	})
}
