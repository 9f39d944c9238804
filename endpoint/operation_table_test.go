package endpoint

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
)

// In whatever order operations complete, the list holds the open ones in order and its ring stays proportional in size, also when the
// positions wrap around.
func TestOpenOpsKeepsOrderWhateverCompletesFirst(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, first := range []uint32{0, math.MaxUint32 - 500} {
		l := openOps{first: first}
		var open []*session.Op
		most := 0
		add := func() {
			o := &session.Op{User: new(operation)}
			open = append(open, o)
			l.add(o)
			most = max(most, len(open))
		}
		for _, step := range []struct{ most, turns int }{{1, 300}, {1000, 20000}, {10, 5000}, {3000, 20000}} {
			for range step.turns {
				if len(open) < step.most {
					add()
				}
				if len(open) > 1 && r.IntN(step.most) < len(open) {
					i := r.IntN(len(open))
					if r.IntN(4) > 0 { // most complete in order, and the first never does
						i = 1
					}
					i = max(i, 1)
					l.remove(open[i])
					l.remove(open[i]) // removing it again does nothing
					open = append(open[:i], open[i+1:]...)
				}
				require.Equal(t, len(open), l.count)
				require.LessOrEqual(t, len(l.ring), max(minOpenRing, 4*most))
			}
		}
		var want []*operation
		for _, o := range open {
			want = append(want, o.User.(*operation))
		}
		require.Equal(t, want, l.take())
		l.remove(open[0])
		add()
		require.Len(t, l.take(), 1)
	}
}
