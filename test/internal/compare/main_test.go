package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/figure"
)

// TestMain plays a build if compare has started it. The name of its file says what it does.
func TestMain(m *testing.M) {
	if os.Getenv(figure.Variable) == "" {
		m.Run()
		return
	}
	name := filepath.Base(os.Args[0])
	cost, measures := map[string]float64{"usual": 100, "slow": 120, "broken": 100}[name]
	if measures && !(figure.Figure{Name: os.Args[1], Value: cost, Limit: 110}).Check() || name == "broken" {
		fmt.Println("the cause")
		os.Exit(1)
	}
}

func compareBuilds(t *testing.T, before, after string) (string, error) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	before, after = filepath.Join(t.TempDir(), before), filepath.Join(t.TempDir(), after)
	require.NoError(t, os.Symlink(self, before))
	require.NoError(t, os.Symlink(self, after))
	var out strings.Builder
	err = compare(&out, 1, before, after, []string{"put"})
	return strings.Join(strings.Fields(out.String()), " "), err
}

func TestAMarkIsNoFailure(t *testing.T) {
	out, err := compareBuilds(t, "usual", "slow")
	require.NoError(t, err)
	require.Equal(t, "WORSE MISS put old 100 new 120 cost × 1.20 limit 110", out)
}

func TestOnlyTheNewBuildsFailureCounts(t *testing.T) {
	out, err := compareBuilds(t, "usual", "broken")
	require.ErrorContains(t, err, "the cause")
	require.Contains(t, out, "put old 100 new 100")

	out, err = compareBuilds(t, "broken", "usual")
	require.NoError(t, err)
	require.Contains(t, out, "the cause")
}

func TestARunWithoutFiguresFails(t *testing.T) {
	_, err := compareBuilds(t, "silent", "usual")
	require.ErrorContains(t, err, "no figures")
	_, err = compareBuilds(t, "usual", "silent")
	require.ErrorContains(t, err, "no figures")
}
