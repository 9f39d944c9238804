package logs

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func flagsOf(t *testing.T, args ...string) *Flags {
	t.Helper()
	var f Flags
	cmd := &cobra.Command{}
	f.Add(cmd)
	require.NoError(t, cmd.ParseFlags(args))
	return &f
}

func TestTheLevelChangesWhileItIsUsed(t *testing.T) {
	var out bytes.Buffer
	log, err := flagsOf(t, "--log-format=json", "--log-level=warn").New(&out)
	require.NoError(t, err)
	log.Info("nobody reads this")
	log.Level.SetLevel(zap.DebugLevel)
	log.With(zap.String("peer", "b")).Debug("but this")
	var line map[string]any
	require.NoError(t, json.Unmarshal(out.Bytes(), &line), out.String())
	assert.Equal(t, "but this", line["msg"])
	assert.Equal(t, "b", line["peer"])
}

func TestPeopleGetOneLineAnEntry(t *testing.T) {
	var out bytes.Buffer
	log, err := flagsOf(t).New(&out)
	require.NoError(t, err)
	log.Debug("too much")
	log.Error("a rail is down", zap.Int("rail", 1))
	assert.Equal(t, 1, strings.Count(out.String(), "\n"), out.String())
	assert.Contains(t, out.String(), "a rail is down")
}

func TestWhatThereIsNotIsRefused(t *testing.T) {
	for _, args := range [][]string{{"--log-level=loud"}, {"--log-format=xml"}} {
		_, err := flagsOf(t, args...).New(&bytes.Buffer{})
		assert.ErrorContains(t, err, strings.Split(args[0], "=")[0])
	}
}
