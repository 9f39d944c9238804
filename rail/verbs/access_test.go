//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnUnlistedDeviceLacksItsFileOrAProvider(t *testing.T) {
	const class = "sys/class/infiniband_verbs/"
	root := tree(t, map[string]string{class + "uverbs0/ibdev": "a", class + "uverbs1/ibdev": "b", "dev/infiniband/uverbs0": ""})
	require.ErrorIs(t, whyUnlisted(root, "a"), ErrNoProvider)
	require.ErrorIs(t, whyUnlisted(root, "b"), ErrNoDeviceFile)
	require.ErrorContains(t, whyUnlisted(root, "b"), "/dev/infiniband/uverbs1")
	require.ErrorContains(t, whyUnlisted(root, "c"), "ib_uverbs")
}
