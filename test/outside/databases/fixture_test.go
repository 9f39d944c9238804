//go:build linux

package databases

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/actors/durable"
	"railyard/test/nodes/rules"
)

var fill = flag.String("fill", "", "driver=source: fill that empty database, so that its dump can be the fixture of a new format")

// The fixtures are dumps by sqlite3 and by pg_dump --inserts.
func TestFormat1Opens(t *testing.T) {
	onEach(t, func(t *testing.T, empty func(*testing.T) source) {
		rules.CheckFixture(t, func(t *testing.T) (*durable.Store, func() int) {
			s := empty(t)
			dump, err := os.ReadFile("testdata/format1." + s.driver + ".sql")
			require.NoError(t, err)
			_, err = s.open(t).ExecContext(t.Context(), string(dump))
			require.NoError(t, err)
			return storeIn(t, s.open(t)), nil
		})
	})
}

func TestFill(t *testing.T) {
	driver, name, given := strings.Cut(*fill, "=")
	if !given {
		t.Skip("it needs -fill")
	}
	rules.Fill(t, func(t *testing.T) (*durable.Store, func() int) { return storeIn(t, source{driver, name}.open(t)), nil })
}
