package group

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// Nodes of other releases read these.
func TestTheFormatOfRequestsAndReplies(t *testing.T) {
	r := request{Op: opOffer, Group: "g", Rank: 1, Version: 2, Have: 3, From: 8, MessageSize: 4,
		Sizes: []int{5}, MaxPiece: 6, Reader: "r", Role: role{Team: []hostID{{"a:1", "h", "a:1,b:1"}}, Place: 9}}
	require.Equal(t, `{"Op":"offer","Group":"g","Rank":1,"Version":2,"Have":3,"From":8,"MessageSize":4,"Sizes":[5],"MaxPiece":6,`+
		`"Role":{"Team":[{"Address":"a:1","ID":"h","Via":"a:1,b:1"}],"Place":9},"Reader":"r"}`+"\ntail",
		string(r.encode([]byte("tail"))))
	require.Equal(t, `{"Have":1,"Relays":true,"Panic":"p","Error":"full: `+rma.ErrLimit.Error()+`","Code":"limit"}`,
		string(reply{Have: 1, Relays: true, Panic: "p"}.encode(fmt.Errorf("full: %w", rma.ErrLimit))))

	offsets, size, err := layout([]int{1, 0, 65, 2})
	require.NoError(t, err)
	require.Equal(t, []int{0, 64, 64, 192}, offsets)
	require.Equal(t, 194, size)
}
