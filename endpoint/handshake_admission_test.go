package endpoint

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/internal/handshake"
	"railyard/rail"
	"railyard/wire"
)

// A host with too many failed handshakes gets no challenge until some time has passed. Other hosts are unaffected, and one from which a
// peer has authenticated is never barred.
func TestHostWithManyFailedHandshakesIsBarred(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{rails: 1, both: func(c *Config) { c.Secret = callerSecret }})
		greeted := func(host string) bool {
			conn, err := bd.b.cfg.Kinds[bd.kind].Dial(t.Context(), host+":1", bd.b.Listening()[0].Address)
			require.NoError(t, err)
			defer conn.Close()
			require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
			c := &wire.Challenge{}
			if wire.ReadHandshake(conn, wire.KindChallenge, c) != nil {
				return false
			}
			_, err = conn.Write(make([]byte, wire.HeaderSize)) // not a valid hello
			require.NoError(t, err)
			require.Zero(t, awaitClose(t, conn))
			pass(0)
			return true
		}
		failures := func() (n int) {
			for ; greeted("stranger"); n++ {
				require.Less(t, n, 2*handshake.FailureBurst)
				require.True(t, greeted("a0"), "a peer's host")
			}
			return n
		}
		require.GreaterOrEqual(t, failures(), handshake.FailureBurst)
		require.True(t, greeted("a0"))
		require.True(t, greeted("neighbor"))
		pass(handshake.FailureInterval)
		require.Contains(t, []int{1, 2}, failures())
		bd.cables[0].Reset()
		bd.allUp()
		bd.nobodyDown()
	})
}

// After a failed handshake from a host, a client there that sends before the challenge is dropped. One that waits, as real dialers do, is
// served.
func TestSuspectClientThatSendsFirstGetsNoChallenge(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{rails: 1, both: func(c *Config) { c.Secret = callerSecret }})
		call := func(host string) rail.Conn {
			conn, err := bd.b.cfg.Kinds[bd.kind].Dial(t.Context(), host+":1", bd.b.Listening()[0].Address)
			require.NoError(t, err)
			t.Cleanup(conn.Close)
			require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
			return conn
		}
		speakFirst := func(host string) (heard int) {
			conn := call(host)
			_, err := conn.Write(make([]byte, wire.HeaderSize)) // not a valid hello
			require.NoError(t, err)
			defer pass(0)
			return awaitClose(t, conn)
		}
		for _, host := range []string{"stranger", "a0"} { // this also applies to a peer's host
			require.NotZero(t, speakFirst(host), "nothing was known of it")
			require.Zero(t, speakFirst(host))
			require.NoError(t, wire.ReadHandshake(call(host), wire.KindChallenge, &wire.Challenge{}))
			pass(2 * handshake.FailureInterval)
			require.NotZero(t, speakFirst(host), "that was long ago")
		}
		bd.cables[0].Reset()
		bd.allUp()
		bd.nobodyDown()
	})
}
