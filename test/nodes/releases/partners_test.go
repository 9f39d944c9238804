package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/test/nodes/releases/internal/program"
)

var someReleases = []release{{name: "v1"}, {name: "v2"}, {name: "v3"}}

func TestFlagsChooseThePartners(t *testing.T) {
	for o, want := range map[options][]string{
		{subject: tree}:                    {"v1", "v2", "v3"},
		{subject: tree, releases: "v3,v1"}: {"v1", "v3"},
		{subject: "v3", releases: "v1,v3"}: {"v1"},
		{subject: "v4"}:                    nil,
		{subject: tree, releases: "v4"}:    nil,
		{subject: "v2", against: "v3"}:     nil,
	} {
		got, err := o.partners(someReleases)
		require.Equal(t, want, got, o)
		require.Equal(t, want == nil, err != nil, o)
	}
}

func TestOnlyReleasesThatRunAreLinked(t *testing.T) {
	b := &batch{subject: "v3", earlier: []string{"v1", "v2"}}
	require.Equal(t, map[string]bool{"v3": true}, b.needed([]*program.Program{program.Table()[0].Program()}))
	require.Equal(t, map[string]bool{"v2": true, "v3": true}, b.needed([]*program.Program{{Seed: 1, Timed: true}}))
}
