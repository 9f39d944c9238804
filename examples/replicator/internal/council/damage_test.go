package council

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

const page = 4096

// content is all that Raft can read from a store.
type content struct {
	Entries []raft.Log
	Values  map[string][]byte
}

func contentOf(t *testing.T, s *storage) content {
	c := content{Values: make(map[string][]byte)}
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	for i := max(first, 1); i <= last; i++ {
		var e raft.Log
		require.NoError(t, s.GetLog(i, &e))
		e.AppendedAt = time.Time{} // only metrics use it
		if len(e.Data) == 0 {
			e.Data = nil
		}
		c.Entries = append(c.Entries, e)
	}
	for _, key := range stableKeys {
		c.Values[key], _ = s.Get([]byte(key))
	}
	return c
}

// soundLog returns the council.db of a member that has agreed on some epochs, and its content.
func soundLog(t *testing.T, cfg Config, epochs uint64) ([]byte, content) {
	c, err := Start(cfg)
	require.NoError(t, err)
	require.Eventually(t, c.Leads, limit, 20*time.Millisecond)
	for epoch := range epochs {
		require.NoError(t, c.Propose(replica.Command{Epoch: epoch, Primary: cfg.Members[0]}))
	}
	s := c.seat.Load()
	require.NoError(t, s.raft.Barrier(limit).Error())
	want := contentOf(t, s.store)
	require.NoError(t, c.Close())
	path := filepath.Join(cfg.Dir, dbFile)
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	return file[:usedBytes(t, path)], want
}

func allocated() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

// zeroPage and flipBit damage a copy of a file.
func zeroPage(file []byte, n int) []byte {
	file = bytes.Clone(file)
	clear(file[n*page:][:page])
	return file
}

func flipBit(file []byte, n int) []byte {
	file = bytes.Clone(file)
	file[n/8] ^= 1 << (n % 8)
	return file
}

// With any page zeroed, or a bit of its header flipped, a member starts. It has its whole log, or abstains and names the file.
func TestStartWithDamagedPage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := alone(t)
		sound, want := soundLog(t, cfg, 20)
		cfg.Managed = true
		start := func(what string, file []byte) (cost uint64, damaged bool) {
			cfg.Dir = t.TempDir()
			path := filepath.Join(cfg.Dir, dbFile)
			require.NoError(t, os.WriteFile(path, file, 0o600))
			before := allocated()
			c, err := Start(cfg)
			cost = allocated() - before
			require.NoError(t, err, what)
			defer func() { require.NoError(t, c.Close()) }()
			h := c.Health()
			if h.Damage == nil {
				assert.Equal(t, want, contentOf(t, c.seat.Load().store), what)
				return cost, false
			}
			assert.ErrorContains(t, h.Damage, path+".damaged", what)
			assert.FileExists(t, path+".damaged", what)
			assert.True(t, h.Abstains, what)
			return cost, true
		}
		usual, damaged := start("sound", sound)
		require.False(t, damaged)
		found := 0
		for n := range len(sound) / page {
			for what, file := range map[string][]byte{"zeroed": zeroPage(sound, n), "flipped": flipBit(sound, n*page*8+15*8+6)} {
				cost, damaged := start(fmt.Sprint(what, " page ", n), file)
				assert.Less(t, cost, 2*usual, "memory with %s page %d", what, n)
				if damaged {
					found++
				}
			}
		}
		assert.GreaterOrEqual(t, found, 9, "a meta page, the free list, and the root, branch and leaves")
	})
}

func newerMeta(file []byte) int {
	if native.Uint64(file[page+64:]) > native.Uint64(file[64:]) {
		return 1
	}
	return 0
}

// The older meta page is not in use, so its loss costs nothing, and the next start repairs it. Each start commits, so the pages take turns.
func TestOneMetaPageLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := alone(t)
		file, want := soundLog(t, cfg, 2)
		path := filepath.Join(cfg.Dir, dbFile)
		for range 3 {
			require.NoError(t, os.WriteFile(path, zeroPage(file, newerMeta(file)), 0o600))
			require.Nil(t, inspect(t, path))
			require.NoError(t, os.WriteFile(path, zeroPage(file, 1-newerMeta(file)), 0o600))
			c, err := Start(cfg)
			require.NoError(t, err)
			require.NoError(t, c.Health().Damage)
			assert.Equal(t, want, contentOf(t, c.seat.Load().store))
			require.NoError(t, c.Close())
			file, err = os.ReadFile(path)
			require.NoError(t, err)
		}
	})
}

// inspect verifies a file as Start does, but writes nothing to it. It returns nil if that finds damage.
func inspect(t *testing.T, path string) *content {
	file, err := os.Open(path)
	require.NoError(t, err)
	s := &storage{ctx: t.Context(), file: file}
	defer s.Close()
	if err = verifyFile(file); err == nil {
		s.BoltStore, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, PreLoadFreelist: true}})
		require.NoError(t, err)
		_, err = s.verifyLog(0)
	}
	if err != nil {
		require.ErrorIs(t, err, errDamaged)
		return nil
	}
	c := contentOf(t, s)
	return &c
}

// A flipped bit is found, or changes nothing that Raft reads. The sweep has each bit at the start of a page, where the tables are, and a
// sample of the others. RAILYARD_FULL=1 has all but the padding.
func TestFlippedBits(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, epochs := range []uint64{0, 20} { // with the log inside the root page, and as a tree
		bubble.Test(t, func(t *testing.T) {
			sound, want := soundLog(t, alone(t), epochs)
			path := filepath.Join(t.TempDir(), dbFile)
			require.NoError(t, os.WriteFile(path, sound, 0o600))
			file, err := os.OpenFile(path, os.O_WRONLY, 0)
			require.NoError(t, err)
			defer file.Close()
			rnd, full, found := rand.New(rand.NewPCG(1, epochs)), os.Getenv("RAILYARD_FULL") != "", 0
			for at, b := range sound {
				padding := len(bytes.TrimLeft(sound[at:at-at%page+page], "\x00")) == 0
				for bit := range 8 {
					if at%page >= 24 && (padding || !full && rnd.IntN(64) > 0) {
						continue
					}
					_, err := file.WriteAt([]byte{b ^ 1<<bit}, int64(at))
					require.NoError(t, err)
					if got := inspect(t, path); got == nil {
						found++
					} else {
						require.Equal(t, want, *got, "page %d, byte %d, bit %d", at/page, at%page, bit)
					}
				}
				_, err := file.WriteAt([]byte{b}, int64(at))
				require.NoError(t, err)
			}
			t.Log(found, "flips found in", len(sound), "bytes")
			assert.Greater(t, found, 400)
		})
	}
}

// A page that a disk has written to the wrong place is well formed.
func TestMisplacedPages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		sound, want := soundLog(t, alone(t), 20)
		path, pages := filepath.Join(t.TempDir(), dbFile), len(sound)/page
		for n := range pages * pages {
			file := bytes.Clone(sound)
			copy(file[n/pages*page:][:page], sound[n%pages*page:])
			require.NoError(t, os.WriteFile(path, file, 0o600))
			if got := inspect(t, path); got != nil {
				require.Equal(t, want, *got, "page %d over page %d", n%pages, n/pages)
			}
		}
	})
}

// Whatever Raft does with a store, the file passes for sound: with entries of several pages, deep trees, and ranges deleted at both ends.
func TestSoundFilesPass(t *testing.T) {
	path := filepath.Join(t.TempDir(), dbFile)
	db, err := raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true})
	require.NoError(t, err)
	defer db.Close()
	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()
	rnd := rand.New(rand.NewPCG(2, 2))
	first, next := uint64(1), uint64(1)
	for range 150 {
		switch some := rnd.Uint64N(next - first + 1); rnd.IntN(10) {
		case 0:
			err, first = db.DeleteRange(0, first+some-1), first+some
		case 1:
			err, next = db.DeleteRange(next-some, next), next-some
		case 2:
			err, first = db.DeleteRange(0, next), next
		default:
			var entries []*raft.Log
			for range 1 << rnd.IntN(9) {
				entries = append(entries, &raft.Log{Index: next, Data: make([]byte, 1<<rnd.IntN(14))})
				next++
			}
			err = db.StoreLogs(entries)
		}
		require.NoError(t, err)
		require.NoError(t, verifyFile(file))
	}
}

// Earlier releases use raft-boltdb as it is. They must read what this one writes, and what they write must get its checksums.
func TestRollBackAndUpgrade(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := alone(t)
		_, want := soundLog(t, cfg, 3)
		path := filepath.Join(cfg.Dir, dbFile)
		old, err := raftboltdb.NewBoltStore(path)
		require.NoError(t, err)
		for _, e := range want.Entries {
			var got raft.Log
			require.NoError(t, old.GetLog(e.Index, &got))
			got.AppendedAt, got.Extensions = time.Time{}, nil
			assert.Equal(t, e, got)
		}
		version, err := old.GetUint64([]byte(keyFormat))
		require.NoError(t, err)
		assert.EqualValues(t, 2, version)
		term, err := old.GetUint64([]byte(keyTerm))
		require.NoError(t, err)
		require.Equal(t, want.Entries[len(want.Entries)-1].Term, term)
		data, err := json.Marshal(replica.Command{Epoch: 3, Primary: "written-by-old"})
		require.NoError(t, err)
		added := raft.Log{Index: uint64(len(want.Entries)) + 1, Term: term + 1, Data: data}
		require.NoError(t, old.StoreLog(&added))
		require.NoError(t, old.SetUint64([]byte(keyTerm), term+1))
		require.NoError(t, old.Close())

		c, err := Start(cfg)
		require.NoError(t, err)
		require.NoError(t, c.Health().Damage)
		assert.Equal(t, append(want.Entries, added), contentOf(t, c.seat.Load().store).Entries)
		assert.Equal(t, term+1, c.seat.Load().raft.CurrentTerm())
		require.NoError(t, c.Close())
		file, err := os.ReadFile(path)
		require.NoError(t, err)
		for before, after := range map[string]string{"written-by-old": "written-by-odd", keyTerm + "\x00": keyTerm + "\x01"} {
			require.NoError(t, os.WriteFile(path, bytes.ReplaceAll(file, []byte(before), []byte(after)), 0o600))
			assert.Nil(t, inspect(t, path), before)
		}
	})
}

func TestWrongTypeWithoutAChecksum(t *testing.T) {
	for kind := range 256 {
		_, err := unsealEntry(1, &raft.Log{Index: 1, Type: raft.LogType(kind), Data: []byte("{}")})
		assert.Equal(t, kind == int(raft.LogCommand), err == nil, kind)
		_, err = unsealEntry(1, &raft.Log{Index: 1, Type: raft.LogType(kind), Data: raft.EncodeConfiguration(raft.Configuration{})})
		assert.Equal(t, kind == int(raft.LogConfiguration), err == nil, kind)
	}
}

// BenchmarkVerifyFile measures what each write pays, with a usual log and with the longest that Raft keeps.
func BenchmarkVerifyFile(b *testing.B) {
	for _, length := range []uint64{100, raft.DefaultConfig().TrailingLogs + raft.DefaultConfig().SnapshotThreshold} {
		b.Run(fmt.Sprint(length), func(b *testing.B) {
			s := &storage{dir: b.TempDir()}
			require.NoError(b, s.open())
			defer s.Close()
			var entries []*raft.Log
			for i := range length {
				entries = append(entries, &raft.Log{Index: i + 1, Data: make([]byte, 100)})
			}
			require.NoError(b, s.StoreLogs(entries))
			for b.Loop() {
				require.NoError(b, verifyFile(s.file))
			}
		})
	}
}

// The fixture is the first format with checksums.
func TestOpensLogWithChecksums(t *testing.T) {
	packed, err := os.ReadFile("testdata/checksums.db.gz")
	require.NoError(t, err)
	unpacker, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	file, err := io.ReadAll(unpacker)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), dbFile)
	require.NoError(t, os.WriteFile(path, file, 0o600))
	got := inspect(t, path)
	require.NotNil(t, got)
	assert.True(t, slices.ContainsFunc(got.Entries, func(e raft.Log) bool { return bytes.Contains(e.Data, []byte(`"Epoch":2,`)) }))
	require.NoError(t, os.WriteFile(path, bytes.ReplaceAll(file, []byte(`"Epoch":2,`), []byte(`"Epoch":3,`)), 0o600))
	assert.Nil(t, inspect(t, path))
}

// Damage that appears while a member runs costs its log too, whether it leads or not. It fetches the log again, and votes again.
func TestDamageWhileRunning(t *testing.T) {
	harms := map[string]func(file []byte) []byte{
		"newer meta page": func(file []byte) []byte { return zeroPage(file, newerMeta(file)) },
		"all other pages": func(file []byte) []byte { return append(file[:2*page], make([]byte, len(file)-2*page)...) },
		"term": func(file []byte) []byte {
			return bytes.ReplaceAll(file, []byte(keyTerm+"\x00"), []byte(keyTerm+"\x01"))
		},
	}
	for what, harm := range harms {
		for role, offset := range map[string]int{"leader": 0, "follower": 1} {
			t.Run(what+" of a "+role, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) { damageWhileRunning(t, offset, harm) })
			})
		}
	}
}

func damageWhileRunning(t *testing.T, offset int, harm func([]byte) []byte) {
	seats, members := three(t)
	agree := func(among []*voter, epoch uint64) {
		require.Eventually(t, func() bool {
			_, lead := leader(t, among)
			_ = lead.council.Propose(replica.Command{Epoch: epoch - 1, Primary: members[0]})
			return lead.council.Roster().Epoch == epoch
		}, limit, 100*time.Millisecond)
		for _, s := range among {
			s.hears(t, epoch)
		}
	}
	agree(seats, 1)
	time.Sleep(time.Second)
	synctest.Wait()
	at, _ := leader(t, seats)
	victim := seats[(at+offset)%3]
	path := filepath.Join(victim.dir, dbFile)
	sound, err := os.ReadFile(path)
	require.NoError(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.Write(harm(sound))
	require.NoError(t, err)
	require.NoError(t, file.Close())

	agree(seats, 2)
	require.Eventually(t, func() bool { return !victim.council.Health().Abstains }, limit, 20*time.Millisecond)
	assert.ErrorContains(t, victim.council.Health().Damage, path+".damaged")
	require.NoError(t, seats[(at+2)%3].council.Close())
	agree([]*voter{seats[at], seats[(at+1)%3]}, 3)
}
