package actors

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/stretchr/testify/require"

	"railyard/rail"
)

// Every numeric default in docs/reference/configuration.md and in the doc comment of rail.HealthConfig is the value that a node started
// without that setting uses.
func TestDocumentedDefaults(t *testing.T) {
	system := NewSystem()
	defer system.Shutdown()
	node, err := Start(system, Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
	require.NoError(t, err)
	defer func() { require.NoError(t, node.Shutdown(t.Context())) }()

	// Each default is filled in by the layer that uses it.
	endpoints := reflect.ValueOf(node.manager()).Elem().FieldByName("cfg")
	effective := map[string]int64{"MaxRegions": int64(node.Snapshot().Regions.Limit), "ShutdownWait": int64(node.cfg.shutdownWait())}
	for _, layer := range []reflect.Value{
		reflect.ValueOf(node.cfg), endpoints, endpoints.FieldByName("Session"), reflect.ValueOf(node.cfg.Health.WithDefaults()),
	} {
		for field, value := range layer.Fields() {
			if (value.CanInt() || value.CanUint()) && !value.IsZero() {
				effective[field.Name] = value.Convert(reflect.TypeFor[int64]()).Int()
			}
		}
	}

	page, err := os.ReadFile("../docs/reference/configuration.md")
	require.NoError(t, err)
	rows := regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (\\d[^|]*) \\|").FindAllStringSubmatch(string(page), -1)
	require.GreaterOrEqual(t, len(rows), 13)
	inProse := regexp.MustCompile("`Health\\.(\\w+)` \\((\\d[^)]*)\\)").FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, inProse)
	comment, err := os.ReadFile("../rail/health.go")
	require.NoError(t, err)
	health := regexp.MustCompile(`(?m)^//   - (\w+): (\d.*)$`).FindAllStringSubmatch(string(comment), -1)
	require.Len(t, health, reflect.TypeFor[rail.HealthConfig]().NumField())
	for _, row := range slices.Concat(rows, inProse, health) {
		require.Equal(t, quantity(t, row[2]), effective[row[1]], "%s is documented as %s", row[1], row[2])
	}
}

// quantity parses a duration, a size or a count.
func quantity(t *testing.T, text string) int64 {
	if d, err := time.ParseDuration(strings.ReplaceAll(text, " ", "")); err == nil {
		return int64(d)
	}
	n, err := humanize.ParseBytes(text)
	require.NoError(t, err)
	return int64(n)
}
