package compat

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The members alternate, so that each release passes versions on to the other.
func TestGroupsOfMixedReleases(t *testing.T) {
	t.Parallel()
	source := filepath.Join(current.dir, "test/compat/testdata/groups/groups.go")
	binaries := []string{last.build(t, source), current.build(t, source)}
	var addresses []string
	for i := range 4 {
		addresses = append(addresses, start(t, "", binaries[i%2]).ask("address"))
	}
	for _, owner := range binaries {
		require.Contains(t, run(t, "", append([]string{owner}, addresses...)...), "passed")
	}
}

func TestInstallAndRunTheSort(t *testing.T) {
	u := &user{t: t, dir: t.TempDir()}
	out := u.sh(fmt.Sprintf(`cp %[1]q/examples/sort/*.go .; rm *_test.go
		go mod init shuffle; go mod edit -require railyard@v0.0.0 -replace railyard=%[1]q; go mod tidy; go run .`, current.dir))
	require.Regexp(t, `(?s)a late worker: 400000.*a killed worker: 400000.*a removed worker: 400000.*passed`, out)
}
