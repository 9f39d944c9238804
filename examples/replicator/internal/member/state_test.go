package member

import (
	"archive/zip"
	"hash/fnv"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
)

// openFixture returns the store of "disk1" in an archive.
func openFixture(t *testing.T, path string) *store.Store {
	archive, err := zip.OpenReader(path)
	require.NoError(t, err)
	defer archive.Close()
	dir, name := t.TempDir(), fnv.New64a()
	require.NoError(t, os.CopyFS(dir, archive))
	_, _ = name.Write([]byte("disk1"))
	st, err := store.Open(store.Config{Disk: store.Dir(dir), Volume: name.Sum64(), Size: 64 << 10, Log: 8 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, st.Close()) })
	return st
}

// The fixture is the store of a replica after kill -9. A client wrote at 127.77.34.1, which was killed, and then one at 127.77.34.2 wrote.
func TestStoredBarOpens(t *testing.T) {
	s, err := loadState(&Config{Store: openFixture(t, "testdata/barred.zip"), Settings: replica.Settings{Self: "127.77.34.3:7400"}})
	require.NoError(t, err)
	const successor = "127.77.34.2:7400"
	assert.Equal(t, replica.Guests{Holder: s.Writer, From: replica.Origin{Node: successor, Host: successor},
		Bars: []replica.Bar{{Node: "127.77.34.1:7400"}}}, s.Guests)
}

// The fixture is the store of a replica after kill -9. Client 1.1 wrote and was evicted, and then client 1.2 wrote 0x22.
func TestStoredEvictionOpens(t *testing.T) {
	st := openFixture(t, "testdata/evicted.zip")
	s, err := loadState(&Config{Store: st, Settings: replica.Settings{Self: "127.77.33.3:7400"}})
	require.NoError(t, err)
	const epoch1 = 1<<63 | 1<<32
	assert.Equal(t, []uint64{epoch1 | 1}, s.Revoked)
	assert.Equal(t, uint64(epoch1|2), s.Writer)
	first := make([]byte, 1)
	require.NoError(t, st.Read(first, 0))
	assert.Equal(t, []byte{0x22}, first)
}
