package node

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/client"
	"railyard/internal/support/certs"
	"railyard/internal/support/ports"
	"railyard/internal/support/testenv"
)

func TestDefaultsProtectTheVolume(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	authority, err := certs.New("the clients")
	require.NoError(t, err)
	leaf, err := authority.Issue(certs.Request{})
	require.NoError(t, err)
	both := filepath.Join(t.TempDir(), "node.pem")
	require.NoError(t, os.WriteFile(both, append(leaf.CertPEM, leaf.Key...), 0o600))
	var port string // of the last node, at every address
	x := newTrio(t, func(c *Config) {
		free, err := ports.Free(1)
		require.NoError(t, err)
		port = strconv.Itoa(int(free[0].Port()))
		c.NBD, c.TLSCert, c.TLSKey, c.TLSClients = append(c.NBD, ":"+port), both, both, saved(t, string(authority.PEM()))
	})
	x.primary(3)

	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	require.NoError(t, err)
	defer conn.Close()
	_, err = client.Attach(t.Context(), conn, "v")
	require.Error(t, err, "a client without TLS has got the volume")

	write := client.Request{Command: client.Write, Data: random(1, 4096)}
	first, second := x.connect(0), x.connect(1) // on Unix sockets, which need no TLS
	require.NoError(t, first.Do(t.Context(), write))
	refused := make(chan error, 1)
	go func() { refused <- second.Do(t.Context(), write) }()
	for len(refused) == 0 {
		require.NoError(t, first.Do(t.Context(), write), "the first writer has lost the volume")
	}
	require.ErrorContains(t, <-refused, "another client is writing")

	peer, err := x.nodes[0].node.Connect(t.Context(), x.configs[1].Rails[0])
	require.NoError(t, err)
	require.NotEmpty(t, peer.Rails())
	for _, r := range peer.Rails() {
		require.True(t, r.Checksums)
	}
}
