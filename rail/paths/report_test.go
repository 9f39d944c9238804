package paths

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
)

func TestReportsRoundTrip(t *testing.T) {
	topology := withoutRules()
	sent := &Survey{Host: topology.Remote, Serial: 7}
	b, err := sent.Encode(topology.Local.Addresses)
	require.NoError(t, err)
	got, err := Decode(b)
	require.NoError(t, err)
	require.Equal(t, sent, got)

	for _, bad := range []*Report{{Routes: []*ReportRoute{{}}}, {Addresses: []*ReportAddress{{Subnet: "x"}}},
		{Addresses: []*ReportAddress{{PinnedPort: 1 << 16}}}, {Addresses: make([]*ReportAddress, maxReportAddresses+1)}} {
		b, err := proto.Marshal(bad)
		require.NoError(t, err)
		_, err = Decode(b)
		require.ErrorIs(t, err, errReport)
	}
}

func FuzzReport(f *testing.F) {
	topology := withoutRules()
	b, err := (&Survey{Host: topology.Remote}).Encode(topology.Local.Addresses)
	require.NoError(f, err)
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		theirs, err := Decode(b)
		if err != nil {
			return
		}
		topology.Remote = theirs.Host
		started := new(Manager).Plan(0, topology, nil).Start
		require.LessOrEqual(t, len(started), MaxRails)
		require.LessOrEqual(t, topology.Independent(started), 2)
		require.NotContains(t, fmt.Sprint(topology.Fixes(nil)), "\n")
	})
}

func TestBookIsBounded(t *testing.T) {
	b := Book{Limit: 2}
	b.Put("a", []string{"a1", "a2"})
	b.Put("b", []string{"a", "a2"})
	require.Equal(t, []string{"a", "a1", "a2"}, b.Get("a"), "no node can claim another's name")
	require.Equal(t, "b", b.Get("a2")[0], "an address may move")
	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprint(i))
	}
	b.Put("c", many)
	require.Nil(t, b.Get("a1"))
	require.Len(t, b.Get("c"), MaxAddresses)
	require.Len(t, b.byAddress, 2+MaxAddresses-1)
}
