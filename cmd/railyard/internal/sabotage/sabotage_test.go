package sabotage

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"railyard/internal/support/load"
	"railyard/rail/faultproxy"
	"railyard/wire"
)

// stream builds what a session would write.
type stream struct{ bytes []byte }

func (s *stream) batch(records ...any) {
	start := len(s.bytes)
	s.bytes = wire.AppendBatchHeader(s.bytes)
	body, count := len(s.bytes), 0
	for _, r := range records {
		switch r := r.(type) {
		case define:
			s.bytes = wire.AppendDefine(s.bytes, r.slot, r.name)
		case wire.Message:
			s.bytes = wire.AppendMessage(s.bytes, &r)
			count++
		}
	}
	wire.PatchBatch(s.bytes[start:], len(s.bytes)-body, count)
}

func (s *stream) put(region, base uint64, data []byte, notify bool) {
	f := wire.Chunk{Op: 1, Region: region, Base: base, Total: uint64(len(data)), Size: uint32(len(data)), Notify: notify}
	s.bytes = append(f.Append(s.bytes), data...)
}

func (s *stream) beat() {
	f := wire.Beat{Seq: 7}
	s.bytes = f.Append(s.bytes)
}

type define struct {
	slot uint16
	name string
}

// The slots that every test's stream defines.
var (
	alice    = define{1, "sink-1"}
	bob      = define{2, "sink-2"}
	numbered = define{3, "load.Numbered"}
	filler   = define{4, "load.Filler"}
)

func message(to, typ define, text string) wire.Message {
	return wire.Message{Target: wire.Ref{Slot: to.slot}, Type: wire.Ref{Slot: typ.slot}, Payload: []byte(text)}
}

// seen is what a receiver makes of a stream.
type seen struct {
	messages []string // "target type payload", in order
	chunks   []string // "region@base:payload"
	beats    int
	counts   []int // of each batch, as its header says
}

func receive(t *testing.T, b []byte) seen {
	t.Helper()
	var s seen
	names := map[uint16]string{}
	name := func(r wire.RefView) string {
		if r.Slot != 0 {
			return names[r.Slot]
		}
		return string(r.Inline)
	}
	for len(b) > 0 {
		require.GreaterOrEqual(t, len(b), wire.HeaderSize)
		h, err := wire.ParseHeader(b[:wire.HeaderSize])
		require.NoError(t, err)
		head, body := b[:wire.HeaderSize], b[wire.HeaderSize:wire.HeaderSize+int(h.Body)]
		b = b[wire.HeaderSize+int(h.Body):]
		switch h.Kind {
		case wire.KindBatch:
			f, err := wire.ParseBatch(h, head)
			require.NoError(t, err)
			count := 0
			for len(body) > 0 {
				rec, n, err := wire.NextRecord(body)
				require.NoError(t, err)
				require.Positive(t, n)
				body = body[n:]
				if rec.Tag == wire.TagDefine {
					names[rec.Slot] = string(rec.Name)
					continue
				}
				count++
				s.messages = append(s.messages, fmt.Sprintf("%s %s %s", name(rec.Target), name(rec.Type), rec.Payload))
			}
			require.EqualValues(t, f.Count, count, "the receiver's session must notice nothing")
			s.counts = append(s.counts, count)
		case wire.KindChunk:
			f, err := wire.ParseChunk(h, head)
			require.NoError(t, err)
			s.chunks = append(s.chunks, fmt.Sprintf("%d@%d:%s", f.Region, f.Base, body))
		case wire.KindBeat:
			s.beats++
		default:
			t.Fatalf("unexpected %v", h.Kind)
		}
	}
	return s
}

// rig is a saboteur with a clock that the test moves.
type rig struct {
	saboteur *Saboteur
	now      time.Duration
}

func newRig(kind Kind, limit int) *rig {
	r := &rig{now: time.Second}
	r.saboteur = New(Config{
		Kind: kind, Numbered: numbered.name, Filler: filler.name, Limit: limit,
		Now: func() time.Duration { return r.now },
	})
	return r
}

// pass sends the stream through an editor in pieces of random length.
func pass(e faultproxy.Editor, in []byte, seed uint64) []byte {
	rng := rand.New(rand.NewPCG(seed, 1))
	var out []byte
	for len(in) > 0 {
		n := min(1+rng.IntN(40), len(in))
		out = e.Edit(out, in[:n])
		in = in[n:]
	}
	return out
}

func talk() *stream {
	s := &stream{}
	s.batch(alice, bob, numbered, filler, message(alice, numbered, "a1"))
	s.batch(message(bob, numbered, "b1"), message(alice, filler, "f"))
	s.beat()
	s.batch(message(bob, numbered, "b2"), message(alice, numbered, "a2"), message(alice, numbered, "a3"))
	s.beat()
	return s
}

func TestNothingChangesWithoutADeed(t *testing.T) {
	for kind := None; kind <= LateWrite; kind++ {
		for seed := range uint64(20) {
			s := talk()
			s.put(1, 0, bytes.Repeat([]byte("x"), 100), true)
			s.put(1, 500, bytes.Repeat([]byte("y"), FillerPut), false)
			s.put(1, 600, nil, true)
			r := newRig(kind, 0)
			require.Equal(t, s.bytes, pass(r.saboteur.Editor(), s.bytes, seed), "%v", kind)
			require.Zero(t, r.saboteur.Deeds())
		}
	}
}

// TestGroupsComeOutPieceByPiece: so that what is looked for in a chunk is found in a group as well.
func TestGroupsComeOutPieceByPiece(t *testing.T) {
	for kind := None; kind <= LateWrite; kind++ {
		for seed := range uint64(20) {
			s, want := talk(), talk()
			heads := wire.AppendChunksHeader(nil)
			for i, size := range []int{FillerPut, 100, 3 * FillerPut} {
				want.put(1, uint64(i), bytes.Repeat([]byte{byte(i)}, size), i == 1)
				heads = append(heads, want.bytes[len(want.bytes)-size-wire.HeaderSize:len(want.bytes)-size]...)
			}
			wire.PatchChunks(heads, 3)
			s.bytes = append(s.bytes, heads...)
			for i, size := range []int{FillerPut, 100, 3 * FillerPut} {
				s.bytes = append(s.bytes, bytes.Repeat([]byte{byte(i)}, size)...)
			}
			s.beat()
			want.beat()
			require.Equal(t, want.bytes, pass(newRig(kind, 0).saboteur.Editor(), s.bytes, seed), "%v", kind)
		}
	}
}

func TestDropMisaddressesOneMessage(t *testing.T) {
	r := newRig(Drop, 1)
	got := receive(t, pass(r.saboteur.Editor(), talk().bytes, 1))
	assert.Equal(t, []string{
		"nobody load.Numbered a1", "sink-2 load.Numbered b1", "sink-1 load.Filler f",
		"sink-2 load.Numbered b2", "sink-1 load.Numbered a2", "sink-1 load.Numbered a3",
	}, got.messages)
	assert.Equal(t, 2, got.beats)
	assert.Equal(t, 1, r.saboteur.Deeds())
}

func TestDoubleTurnsAFillerIntoACopy(t *testing.T) {
	r := newRig(Double, 1)
	got := receive(t, pass(r.saboteur.Editor(), talk().bytes, 2))
	assert.Equal(t, []string{
		"sink-1 load.Numbered a1", "sink-2 load.Numbered b1", "sink-2 load.Numbered b1",
		"sink-2 load.Numbered b2", "sink-1 load.Numbered a2", "sink-1 load.Numbered a3",
	}, got.messages)
}

// counted returns a connection's bytes: a batch of numbered messages to one actor for each list of numbers.
func counted(t *testing.T, batches ...[]uint64) []byte {
	s := &stream{}
	for _, numbers := range batches {
		records := []any{alice, numbered}
		for _, sequence := range numbers {
			var m load.Numbered
			m.Renumber(sequence)
			payload, err := proto.Marshal(&m)
			require.NoError(t, err)
			records = append(records, message(alice, numbered, string(payload)))
		}
		s.batch(records...)
	}
	return s.bytes
}

func TestReorderSwapsAcrossAndInsideFrames(t *testing.T) {
	r := newRig(Reorder, 2)
	got := pass(r.saboteur.Editor(), counted(t, []uint64{1}, []uint64{2, 3, 4, 5}), 3)
	assert.Equal(t, receive(t, counted(t, []uint64{2}, []uint64{1, 4, 3, 5})), receive(t, got))
	assert.Equal(t, 2, r.saboteur.Deeds())
}

// Otherwise a copy that arrives first would turn the swap into a lost message and a duplicate.
func TestReorderTreatsACopyLikeItsOriginal(t *testing.T) {
	r := newRig(Reorder, 1)
	for _, step := range []struct {
		sent, arrives uint64
		deeds         int
	}{{1, 2, 0}, {1, 2, 0}, {2, 1, 1}, {3, 3, 1}, {2, 1, 1}} {
		got := pass(r.saboteur.Editor(), counted(t, []uint64{step.sent}), 4)
		assert.Equal(t, receive(t, counted(t, []uint64{step.arrives})), receive(t, got))
		assert.Equal(t, step.deeds, r.saboteur.Deeds())
	}
}

func TestLateWriteCarriesOldBytesToTheOldPlace(t *testing.T) {
	before := bytes.Repeat([]byte("old!"), FillerPut/4)
	rest := []byte("and what follows")
	nobody := bytes.Repeat([]byte("fill"), FillerPut/4)

	s := &stream{}
	s.put(1, 4096, append(bytes.Clone(before), rest...), true)
	s.put(2, 0, append(bytes.Clone(before), rest...), true)
	r := newRig(LateWrite, 1)
	e := r.saboteur.Editor()
	out := pass(e, s.bytes, 8)
	require.Equal(t, s.bytes, out)

	fill := &stream{}
	fill.put(1, 9999, nobody, false)
	require.Equal(t, fill.bytes, pass(e, fill.bytes, 9), "too early: the put may still be under way")
	r.now += oldEnough
	got := receive(t, pass(e, fill.bytes, 10))
	assert.Equal(t, []string{fmt.Sprintf("1@4096:%s", before)}, got.chunks)
	assert.Equal(t, 1, r.saboteur.Deeds())
	require.Equal(t, fill.bytes, pass(e, fill.bytes, 11), "the limit is reached")
}

func TestLateWriteLeavesWhatIsTooOld(t *testing.T) {
	s := &stream{}
	s.put(1, 0, make([]byte, FillerPut), true)
	r := newRig(LateWrite, 1)
	e := r.saboteur.Editor()
	pass(e, s.bytes, 12)
	r.now += tooOld + 1
	fill := &stream{}
	fill.put(1, 9999, make([]byte, FillerPut), false)
	require.Equal(t, fill.bytes, pass(e, fill.bytes, 13))
}

func TestDeedsKeepTheirDistance(t *testing.T) {
	r := newRig(Drop, 10)
	r.saboteur.config.Every = time.Minute
	e := r.saboteur.Editor()
	pass(e, talk().bytes, 14)
	pass(e, talk().bytes, 15)
	assert.Equal(t, 1, r.saboteur.Deeds())
	r.now += time.Minute
	pass(e, talk().bytes, 16)
	assert.Equal(t, 2, r.saboteur.Deeds())
}

// What is not understood passes: sabotage breaks one promise, not the connection.
func TestForeignBytesPass(t *testing.T) {
	for kind := None; kind <= LateWrite; kind++ {
		s := talk()
		s.bytes = append(s.bytes, bytes.Repeat([]byte{0xFF}, 300)...)
		r := newRig(kind, 0)
		require.Equal(t, s.bytes, pass(r.saboteur.Editor(), s.bytes, 17))
	}
}

func TestParse(t *testing.T) {
	for name, want := range map[string]Kind{
		"": None, "drop": Drop, "double": Double, "reorder": Reorder, "late-write": LateWrite,
	} {
		got, err := Parse(name)
		require.NoError(t, err)
		assert.Equal(t, want, got)
		if name != "" {
			assert.Equal(t, name, got.String())
		}
	}
	_, err := Parse("axe")
	require.ErrorIs(t, err, ErrKind)
	require.ErrorContains(t, err, "drop, double, reorder, late-write")
	assert.Equal(t, "sabotage 9", Kind(9).String())
}

// A copy that could overtake its original would make the messages before that look reordered.
func TestDoubleCopiesOnlyWhatIsDeliveredEarlier(t *testing.T) {
	s := &stream{}
	numberedBatch := func(channel uint8, first uint64, records ...any) {
		start := len(s.bytes)
		s.batch(records...)
		wire.NumberBatch(s.bytes[start:], channel, first, false)
	}
	numberedBatch(0, 20, alice, bob, numbered, filler, message(alice, numbered, "a20"))
	numberedBatch(1, 30, message(bob, filler, "on another channel"))
	numberedBatch(0, 10, message(alice, filler, "resent"))
	numberedBatch(0, 21, message(alice, filler, "later"))
	got := receive(t, pass(newRig(Double, 3).saboteur.Editor(), s.bytes, 2))
	assert.Equal(t, []string{
		"sink-1 load.Numbered a20", "sink-2 load.Filler on another channel", "sink-1 load.Filler resent", "sink-1 load.Numbered a20",
	}, got.messages)
}
