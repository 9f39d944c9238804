package actors_test

import (
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
)

// streamEnd is one way in which a server ends a connection, and what its client then reads.
type streamEnd struct {
	unaccepted bool
	unread     bool   // the server leaves a part of the request unread
	answer     string // it writes this
	halfClose  bool   // it calls CloseWrite
	staysOpen  bool   // it does not call Close
	exits      bool   // its process ends instead of calling Close
	clean      bool   // the client reads the answer, and then io.EOF
	unlikeTCP  bool
}

// readsCleanly plays the ending, and reports whether the client reads the whole answer and io.EOF. If exit is nil, Close stands for it, as
// it does in the kernel.
func (k streamEnd) readsCleanly(t *testing.T, l net.Listener, client net.Conn, exit func()) bool {
	defer l.Close()
	defer client.Close()
	require.NoError(t, client.SetDeadline(time.Now().Add(time.Minute)))
	var server io.Closer = l
	if !k.unaccepted {
		server = k.serve(t, l, client)
	}
	defer server.Close()
	if k.exits && exit != nil {
		exit()
	} else if !k.staysOpen {
		require.NoError(t, server.Close())
	}
	got, err := io.ReadAll(client)
	require.NotErrorIs(t, err, io.EOF)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	return err == nil && string(got) == k.answer
}

func (k streamEnd) serve(t *testing.T, l net.Listener, client net.Conn) net.Conn {
	server, err := l.Accept()
	require.NoError(t, err)
	request := []byte("request")
	require.NoError(t, errorOf(client.Write(request)))
	if k.unread {
		request = request[:1]
	}
	require.NoError(t, errorOf(io.ReadFull(server, request)))
	require.NoError(t, errorOf(io.WriteString(server, k.answer)))
	if k.halfClose {
		require.NoError(t, server.(interface{ CloseWrite() error }).CloseWrite())
	}
	return server
}

func TestStreamsEndAsTCPConnectionsDo(t *testing.T) {
	for name, k := range map[string]streamEnd{
		"never accepted":                        {unaccepted: true},
		"never accepted before the exit":        {unaccepted: true, exits: true},
		"closed without an answer":              {clean: true},
		"closed after the answer":               {answer: "yes", clean: true},
		"closed unread":                         {unread: true},
		"closed unread after the answer":        {unread: true, answer: "yes", clean: true, unlikeTCP: true},
		"half closed":                           {answer: "yes", halfClose: true, staysOpen: true, clean: true},
		"half closed unread":                    {unread: true, halfClose: true, staysOpen: true, clean: true},
		"half closed, and then closed unread":   {unread: true, halfClose: true, clean: true},
		"exit without an answer":                {exits: true, unlikeTCP: true},
		"exit amid the answer":                  {exits: true, answer: "y", unlikeTCP: true},
		"exit with the request unread":          {exits: true, unread: true},
		"exit amid an answer, with more unread": {exits: true, unread: true, answer: "y"},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
			require.NoError(t, err)
			conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
			require.NoError(t, err)
			require.Equal(t, k.clean != k.unlikeTCP, k.readsCleanly(t, l, conn, nil), "over TCP")
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				l := listen(t, c.Node(1), "service")
				conn, err := c.Node(0).Dial(t.Context(), c.Node(1).Address(), "service")
				require.NoError(t, err)
				require.Equal(t, k.clean, k.readsCleanly(t, l, conn, func() { require.NoError(t, c.Stop(1)) }))
			})
		})
	}
}

// Each trouble leaves another error of a socket in the cause: a connection that ends, one that times out, or one that is closed unanswered.
func TestNoErrorOfASessionMatchesThatOfASocket(t *testing.T) {
	for name, trouble := range map[string]func(*actorstest.Cluster){
		"killed": func(c *actorstest.Cluster) { c.Kill(0) },
		"silent": func(c *actorstest.Cluster) { c.Partition(0) },
		"starting": func(c *actorstest.Cluster) {
			c.Kill(0)
			c.Restart(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var setup func(*actors.Node) error
			onCluster(t, 2, func(cfg *actors.Config) { cfg.Setup = setup }, func(t *testing.T, c *actorstest.Cluster) {
				node, to, ctx := c.Node(1), c.Node(0).PID("any"), t.Context()
				_, ref := referred(t, c.Node(0), 8, readWrite)
				listen(t, c.Node(0), "service")
				conn, err := node.Dial(ctx, to.Address, "service")
				require.NoError(t, err)
				var all sync.WaitGroup
				for operation, run := range map[string]func() error{
					"read":  func() error { return errorOf(conn.Read(make([]byte, 1))) },
					"write": func() error { return errorOf(conn.Write(make([]byte, 8<<20))) },
					"dial":  func() error { return errorOf(node.Dial(ctx, to.Address, "service")) },
					"call":  func() error { return errorOf(node.Ask(ctx, to, []byte{})) },
					"spawn": func() error { return errorOf(node.Spawn(ctx, to.Address, "kind")) },
					"put":   func() error { return node.Put(ctx, ref, 0, []byte{1}) },
					"get":   func() error { return node.Get(ctx, ref, 0, []byte{1}) },
				} {
					all.Go(func() {
						time.Sleep(linkDelay)
						assertNoSocketError(t, run(), operation+" in the session")
						assertNoSocketError(t, run(), operation+" afterwards")
					})
				}
				setup = func(*actors.Node) error {
					all.Wait()
					return nil
				}
				trouble(c)
				all.Wait()
			})
		})
	}
}

func assertNoSocketError(t *testing.T, err error, operation string) {
	assert.Error(t, err, operation)
	for _, socket := range []error{io.EOF, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, net.ErrClosed} {
		assert.NotErrorIs(t, err, socket, operation)
	}
}
