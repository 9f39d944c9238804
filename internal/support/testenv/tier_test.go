package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachTierIncludesTheLowerOnes(t *testing.T) {
	SkipIfEmulated(t, "a fork can hang before the exec")
	const child = "RAILYARD_TEST_TIERS"
	if os.Getenv(child) != "" {
		for tier := range Release + 1 {
			t.Run(fmt.Sprint(tier), func(t *testing.T) { SkipBelow(t, tier) })
		}
		return
	}
	for _, c := range []struct{ env, flag, want string }{
		{"RAILYARD_TIER=", "-test.run=", "0"},
		{"RAILYARD_TIER=merge", "-test.run=", "01"},
		{"RAILYARD_TIER=release", "-test.run=", "012"},
		{"RAILYARD_FULL=1", "-test.run=", "012"},
		{"RAILYARD_TIER=", "-test.run=Tier", "012"},
		{"RAILYARD_TIER=unknown", "-test.run=", ""},
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", c.flag)
		cmd.Env = append(os.Environ(), child+"=1", "RAILYARD_FULL=", "RAILYARD_TIER=", "GORACE=atexit_sleep_ms=0", c.env)
		out, err := cmd.CombinedOutput()
		require.Equal(t, c.want == "", err != nil, "%+v: %v\n%s", c, err, out)
		ran := ""
		for _, match := range regexp.MustCompile(`--- PASS: \w+/(\d)`).FindAllSubmatch(out, -1) {
			ran += string(match[1])
		}
		require.Equal(t, c.want, ran, "%+v", c)
	}
}
