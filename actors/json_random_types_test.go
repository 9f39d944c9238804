package actors_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Reflection cannot make types with methods, so TestRandomJSONArrivesEqualOrFails builds on these. JSON carries each value of validJSON,
// and not each of doubtfulJSON.
var (
	validJSON = []any{
		Record{}, Source{}, time.Time{}, &big.Int{}, jsonPair{}, streamPair{}, textPair{}, appendPair{}, mixedPair{}, pointerPair{},
		genericPair[int]{}, validated{}, faithfulEncoder{}, wrapsPair{}, wrapsTime{}, lenientTime{}, optionalLevel{}, withLock{},
		withProtobuf{}, embedsPointer{}, embedsPrivate{}, Routed{},
	}
	doubtfulJSON = []any{
		encoderOnly{}, decoderOnly{}, streamEncoder{}, textEncoder{}, fillsDefault{}, foldedKey(""), big.Int{}, level(0), embedsTwice{},
		besideJSONPair{}, besideStreamPair{}, besideTextPair{}, besideDecoder{}, overridesText{}, embedsPairPointer{}, embedsPrivatePointer{},
		withSyncMap{}, zeroByMethod{}, omitsByMethod{}, struct{ Err error }{}, struct{ C complex128 }{},
	}
)

type (
	Record struct{ ID int }
	Source struct{ Record }
	Target struct{ Record }
	Routed struct {
		*wrapperspb.StringValue
		Shard int
	}

	jsonPair           struct{ n int }
	streamPair         struct{ n int }
	textPair           struct{ text string }
	appendPair         struct{ n int }
	mixedPair          struct{ n int }
	pointerPair        struct{ n *int }
	genericPair[T any] struct{ value T }
	validated          struct{ N int }
	faithfulEncoder    struct{ N int }
	wrapsPair          struct{ jsonPair }
	wrapsTime          struct{ time.Time }
	lenientTime        struct{ time.Time }
	level              uint8
	optionalLevel      struct {
		Level level `json:",omitempty"`
		Note  any
	}
	withLock struct {
		Lock sync.Mutex
		N    int
	}
	withProtobuf  struct{ Name *wrapperspb.StringValue }
	embedsPointer struct{ *Record }
	private       struct{ N int }
	embedsPrivate struct{ private }

	encoderOnly struct{ cents int }
	decoderOnly struct {
		Item  string
		cents int
	}
	streamEncoder struct{ N int }
	textEncoder   struct{ N int }
	fillsDefault  struct {
		Retries int `json:",omitempty"`
	}
	foldedKey   string
	embedsTwice struct {
		Source
		Target
	}
	besideJSONPair struct {
		jsonPair
		N int
	}
	besideStreamPair struct {
		streamPair
		N int
	}
	besideTextPair struct {
		textPair
		N int
	}
	besideDecoder struct {
		validated
		M int
	}
	overridesText struct {
		jsonPair
		N int
	}
	embedsPairPointer    struct{ *big.Int }
	embedsPrivatePointer struct{ *private }
	withSyncMap          struct{ Entries sync.Map }
	zeroByMethod         struct{ N, M int }
	omitsByMethod        struct {
		Value zeroByMethod `json:",omitzero"`
	}
)

func (p jsonPair) MarshalJSON() ([]byte, error)  { return json.Marshal(p.n) }
func (p *jsonPair) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &p.n) }

func (p streamPair) MarshalJSONTo(e *jsontext.Encoder) error { return jsonv2.MarshalEncode(e, p.n) }
func (p *streamPair) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonv2.UnmarshalDecode(d, &p.n)
}

func (p textPair) MarshalText() ([]byte, error)  { return []byte(p.text), nil }
func (p *textPair) UnmarshalText(b []byte) error { p.text = string(b); return nil }

func (p appendPair) AppendText(b []byte) ([]byte, error) { return fmt.Append(b, p.n), nil }
func (p *appendPair) UnmarshalText(b []byte) error       { return json.Unmarshal(b, &p.n) }

func (p mixedPair) MarshalJSONTo(e *jsontext.Encoder) error { return jsonv2.MarshalEncode(e, p.n) }
func (p *mixedPair) UnmarshalJSON(b []byte) error           { return json.Unmarshal(b, &p.n) }

func (p pointerPair) MarshalJSON() ([]byte, error)  { return json.Marshal([]*int{p.n}) }
func (p *pointerPair) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &[]any{&p.n}) }

func (p genericPair[T]) MarshalJSON() ([]byte, error)  { return json.Marshal(p.value) }
func (p *genericPair[T]) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &p.value) }

func (v *validated) UnmarshalJSON(b []byte) error {
	type plain validated
	return json.Unmarshal(b, (*plain)(v))
}

func (f faithfulEncoder) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"N": %d}`, f.N), nil
}

func (l *lenientTime) UnmarshalJSON(b []byte) error { return l.Time.UnmarshalJSON(b) }

func (l level) MarshalText() ([]byte, error) {
	if l == 0 {
		return nil, errors.New("no level")
	}
	return []byte(strconv.Itoa(int(l))), nil
}

func (l *level) UnmarshalText(b []byte) error { return json.Unmarshal(b, (*uint8)(l)) }

func (e encoderOnly) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"cents": %d}`, e.cents), nil
}

func (d *decoderOnly) UnmarshalJSON(b []byte) error {
	type plain decoderOnly
	return json.Unmarshal(b, (*plain)(d))
}

func (s streamEncoder) MarshalJSONTo(e *jsontext.Encoder) error {
	return jsonv2.MarshalEncode(e, map[string]int{"number": s.N})
}

func (t textEncoder) MarshalText() ([]byte, error) { return []byte(strconv.Itoa(t.N)), nil }

func (f *fillsDefault) UnmarshalJSON(b []byte) error {
	type plain fillsDefault
	f.Retries = 3
	return json.Unmarshal(b, (*plain)(f))
}

func (k *foldedKey) UnmarshalText(b []byte) error {
	*k = foldedKey(strings.ToLower(string(b)))
	return nil
}

func (o overridesText) MarshalText() ([]byte, error) { return fmt.Append(nil, o.n, o.N), nil }
func (o *overridesText) UnmarshalText(b []byte) error {
	_, err := fmt.Sscan(string(b), &o.n, &o.N)
	return err
}

func (z zeroByMethod) IsZero() bool { return z.N == 0 }
