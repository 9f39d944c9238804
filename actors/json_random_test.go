package actors_test

import (
	"flag"
	"fmt"
	"log/slog"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
	"railyard/rail"
)

var jsonSeeds = flag.Uint64("json.seeds", 8, "how many seeds TestRandomJSONArrivesEqualOrFails tries, from RAILYARD_SEED on")

// A message is refused at Start, fails at its send, or arrives as it was when it was sent. One that is valid by construction arrives.
func TestRandomJSONArrivesEqualOrFails(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const typesPerSeed, valuesPerType = 60, 6
	first := testenv.Seed(t)
	for seed := first; seed < first+*jsonSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &jsonGenerator{Rand: rand.New(rand.NewPCG(seed, 0))}
			var types []reflect.Type
			valid, samples := make(map[reflect.Type]bool), make(map[string]any)
			for range typesPerSeed {
				g.valid = true
				typ := g.message()
				if err := startWithJSON(t, typ); err != nil {
					assert.False(t, g.valid, "Start refuses the valid %v: %v", typ, err)
				} else if !slices.Contains(types, typ) {
					types, valid[typ], samples[fmt.Sprint("type", len(types))] = append(types, typ), g.valid, reflect.Zero(typ).Interface()
				}
			}
			synctest.Test(t, func(t *testing.T) {
				c := actorstest.New(t, 2, actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.JSONTypes = samples }))
				for i := range 2 {
					inbox := newJSONInbox(c.Node(i))
					for _, typ := range slices.Repeat(types, valuesPerType) {
						g.valid = valid[typ]
						inbox.check(t, c.Node(0), g, typ)
					}
				}
			})
		})
	}
}

func startWithJSON(t *testing.T, typ reflect.Type) error {
	cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, JSONTypes: map[string]any{"sample": reflect.Zero(typ).Interface()}}
	silent := func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }
	node, err := actors.Start(actors.NewSystem(actor.WithLoggerFactory(silent)), cfg)
	if err != nil {
		require.ErrorIs(t, err, actors.ErrConfig)
		return err
	}
	require.NoError(t, node.Shutdown(t.Context()))
	return nil
}

type jsonInbox struct {
	pid     *actor.PID
	arrived chan any
}

func newJSONInbox(n *actorstest.Node) jsonInbox {
	arrived := make(chan any, 1)
	return jsonInbox{copyOf(n.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case actor.SystemMessage, actor.AutoReceiveMessage:
		default:
			arrived <- c.Message()
		}
	}))), arrived}
}

// check sends a random value of a type, and then overwrites it.
func (b jsonInbox) check(t *testing.T, from *actorstest.Node, g *jsonGenerator, typ reflect.Type) {
	sent := reflect.New(typ).Elem()
	for g.fill(sent); typ.Kind() == reflect.Pointer && sent.IsNil(); {
		g.fill(sent)
	}
	want := describe(sent)
	if err := from.Send(t.Context(), b.pid, sent.Interface()); err != nil {
		assert.False(t, g.valid, "the valid %v %s fails: %v", typ, want, err)
		return
	}
	overwrite(sent)
	select {
	case got := <-b.arrived:
		if text := describe(reflect.ValueOf(got)); reflect.TypeOf(got) != typ || text != want {
			t.Errorf("sent the %v\n%s to %s, which got the %T\n%s", typ, want, b.pid.Address, got, text)
		}
	case <-time.After(time.Second):
		t.Errorf("the %v %s was sent, and has not arrived", typ, want)
	}
}

// jsonGenerator makes types and values. It clears valid whenever it uses something that JSON may not carry.
type jsonGenerator struct {
	*rand.Rand
	valid bool
	names int
}

func pickOne[T any](g *jsonGenerator, from ...T) T { return from[g.IntN(len(from))] }

// risk reports true once in so many calls.
func (g *jsonGenerator) risk(oneIn int) bool {
	risky := g.IntN(oneIn) == 0
	g.valid = g.valid && !risky
	return risky
}

func (g *jsonGenerator) message() reflect.Type {
	t := g.structure(2)
	if g.IntN(3) == 0 {
		t = g.declared()
	}
	if g.IntN(2) == 0 && t.Kind() != reflect.Pointer {
		return reflect.PointerTo(t)
	}
	return t
}

func (g *jsonGenerator) declared() reflect.Type {
	if g.risk(4) {
		return reflect.TypeOf(pickOne(g, doubtfulJSON...))
	}
	return reflect.TypeOf(pickOne(g, validJSON...))
}

func (g *jsonGenerator) any(depth int) reflect.Type {
	switch choice := g.IntN(6 + 5*min(depth, 1)); choice {
	case 0, 1:
		return reflect.TypeOf(pickOne[any](g, 0, int64(0), uint64(0), int8(0), 0.0, "", false, []byte{}))
	case 2:
		return pickOne(g, reflect.TypeFor[any](), reflect.TypeFor[map[string]any]())
	case 3, 4, 5:
		return g.declared()
	case 6:
		return reflect.PointerTo(g.any(depth - 1))
	case 7:
		return pickOne(g, reflect.SliceOf, func(t reflect.Type) reflect.Type { return reflect.ArrayOf(2, t) })(g.any(depth - 1))
	case 8:
		key := pickOne[any](g, "", int64(0), uint8(0), textPair{})
		if g.risk(6) {
			key = pickOne[any](g, false, Record{}, textEncoder{}, foldedKey(""))
		}
		return reflect.MapOf(reflect.TypeOf(key), g.any(depth-1))
	default:
		return g.structure(depth - 1)
	}
}

func (g *jsonGenerator) structure(depth int) reflect.Type {
	var fields []reflect.StructField
	for range 1 + g.IntN(3) {
		g.names++
		f := reflect.StructField{Name: fmt.Sprint("F", g.names), Type: g.any(depth)}
		name, option := pickOne(g, "", "", fmt.Sprint("f", g.names)), pickOne(g, "", "", ",omitempty", ",omitzero")
		switch {
		case g.risk(25):
			f.Name, f.PkgPath = strings.ToLower(f.Name), "railyard/actors_test"
		case g.risk(12):
			name, option = pickOne(g, "ID", "id", "-", `a\b`, name), pickOne(g, ",", ",string", ",case:ignore", ",embed")
		case g.IntN(12) == 0:
			name, option = "-", ""
		case depth > 0 && g.IntN(4) == 0:
			f.Type, f.Anonymous, name, option = g.structure(depth-1), true, "", ""
			if g.risk(3) {
				f.Type = pickOne(g, reflect.PointerTo(f.Type), reflect.TypeFor[Source](), reflect.TypeFor[Target]())
			}
		}
		f.Tag = reflect.StructTag(fmt.Sprintf("json:%q", name+option))
		fields = append(fields, f)
	}
	return reflect.StructOf(fields)
}

// fill sets a value at random.
func (g *jsonGenerator) fill(v reflect.Value) {
	if g.IntN(6) == 0 {
		return
	}
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = time.Unix(g.Int64N(1<<32), g.Int64N(1e9)).UTC()
	case *big.Int:
		p.Lsh(big.NewInt(g.Int64()), 70)
	case *sync.Map:
		p.Store("key", g.Int())
	case *wrapperspb.StringValue:
		p.Value = "text"
	case *sync.Mutex:
	case *any:
		*p = g.dynamic(2)
	default:
		g.fillKind(v)
	}
}

func (g *jsonGenerator) fillKind(v reflect.Value) {
	switch kind := v.Kind(); {
	case v.CanInt():
		v.SetInt(g.Int64() >> g.IntN(64) * pickOne[int64](g, 1, -1))
	case v.CanUint():
		v.SetUint(g.Uint64() >> g.IntN(64))
	case v.CanFloat() && g.risk(20):
		v.SetFloat(math.Inf(1))
	case v.CanFloat():
		v.SetFloat(math.Ldexp(g.NormFloat64(), g.IntN(80)))
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(g.text())
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		g.fill(v.Elem())
		g.valid = g.valid && !mayArriveAsNil(v)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), g.IntN(3), 2))
		fallthrough
	case kind == reflect.Array:
		for i := range v.Len() {
			g.fill(v.Index(i))
		}
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range g.IntN(3) {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			g.fill(key)
			g.fill(value)
			v.SetMapIndex(key, value)
		}
	case kind == reflect.Struct:
		for _, field := range dataFields(v) {
			g.fill(field)
		}
	}
}

// mayArriveAsNil reports whether JSON may write null, or nothing, for a pointer that is not nil.
func mayArriveAsNil(pointer reflect.Value) bool {
	switch p := pointer.Interface().(type) {
	case *wrapperspb.StringValue: // where it is embedded
		return p.GetValue() == ""
	case interface{ IsZero() bool }:
		return p.IsZero()
	}
	v := pointer.Elem()
	return slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface}, v.Kind()) && v.IsNil()
}

func (g *jsonGenerator) text() string {
	if g.risk(30) {
		return "caf\xe9"
	}
	return pickOne(g, "a", "Text", "<\"é\">\n", "\uFFFD", `\ufffd`, "null", "17")
}

// dynamic returns a value for a field of type any.
func (g *jsonGenerator) dynamic(depth int) any {
	switch {
	case g.risk(8):
		large := g.Int64() | 1<<60 | 1
		return pickOne[any](g, large, uint64(large), []int64{-large}, Record{int(large)}, big.NewInt(large), decoderOnly{cents: 1})
	case depth > 0 && g.IntN(3) == 0:
		return pickOne[any](g, []any{g.dynamic(depth - 1)}, map[string]any{g.text(): g.dynamic(depth - 1)})
	}
	return pickOne[any](g, nil, true, g.text(), g.Int32(), int64(1)<<53, g.NormFloat64()*1e20, []string{"a"}, Record{7}, big.NewInt(7))
}

// dataFields returns the settable fields of an addressable struct by name, other than those that are excluded from JSON.
func dataFields(v reflect.Value) (fields func(func(string, reflect.Value) bool)) {
	return func(yield func(string, reflect.Value) bool) {
		for f, value := range v.Fields() {
			if f.Tag.Get("json") != "-" && !yield(f.Name, reflect.NewAt(f.Type, value.Addr().UnsafePointer()).Elem()) {
				return
			}
		}
	}
}

// describe returns the same text for equal values. It does not tell nil from empty, a struct from a map, or the types of numbers apart.
func describe(value reflect.Value) string {
	v := reflect.New(value.Type()).Elem()
	v.Set(value)
	var parts []string
	switch p := v.Addr().Interface().(type) {
	case *time.Time, *big.Int:
		return fmt.Sprint(p)
	case *wrapperspb.StringValue:
		return p.GetValue()
	case *sync.Map:
		return fmt.Sprint(p.Load("key"))
	}
	switch kind := v.Kind(); {
	case v.CanFloat():
		return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.80f", v.Float()), "0"), ".")
	case kind == reflect.String:
		return fmt.Sprintf("%q", v.String())
	case (kind == reflect.Pointer || kind == reflect.Interface) && v.IsNil():
		return "nil"
	case kind == reflect.Pointer || kind == reflect.Interface:
		return describe(v.Elem())
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			parts = append(parts, fmt.Sprint(i, ":", describe(v.Index(i))))
		}
	case kind == reflect.Map:
		for key, entry := range v.Seq2() {
			parts = append(parts, describe(key)+":"+describe(entry))
		}
	case kind == reflect.Struct:
		for name, field := range dataFields(v) {
			parts = append(parts, fmt.Sprintf("%q:%s", name, describe(field)))
		}
	default:
		return fmt.Sprint(v.Interface())
	}
	slices.Sort(parts)
	return "{" + strings.Join(parts, " ") + "}"
}

// overwrite zeroes an addressable value and all that it refers to, except what a local actor is documented to share.
func overwrite(v reflect.Value) {
	switch v.Addr().Interface().(type) {
	case *time.Time, *wrapperspb.StringValue, *sync.Map:
		return
	}
	inner := func(value reflect.Value) {
		settable := reflect.New(value.Type()).Elem()
		settable.Set(value)
		overwrite(settable)
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && !v.IsNil() && !hasLock(v.Type().Elem()):
		overwrite(v.Elem())
	case kind == reflect.Interface && !v.IsNil():
		inner(v.Elem())
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			overwrite(v.Index(i))
		}
	case kind == reflect.Map:
		for _, entry := range v.Seq2() {
			inner(entry)
		}
		v.Clear()
	case kind == reflect.Struct:
		for _, field := range dataFields(v) {
			overwrite(field)
		}
	}
	v.SetZero()
}

func hasLock(t reflect.Type) bool {
	if t.Kind() == reflect.Array {
		return hasLock(t.Elem())
	}
	return t.PkgPath() == "sync" ||
		t.Kind() == reflect.Struct && slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return hasLock(f.Type) })
}
