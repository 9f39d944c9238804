package main

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/client"
	"railyard/internal/support/certs"
	"railyard/internal/support/child"
	"railyard/internal/support/testenv"
)

func TestMain(m *testing.M) {
	testenv.ServeMain(main)
	m.Run()
}

// server is `replicator serve` in a process of its own, as the only member of a volume.
type server struct {
	*site
	process *child.Process
}

func newServer(t *testing.T) *server {
	testenv.ParallelUnlessRaced(t)
	return &server{site: newSite(t)}
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *server) put(name string, parts ...[]byte) {
	require.NoError(s.t, os.WriteFile(s.path(name), slices.Concat(parts...), 0o600))
}

func (s *server) launch(flags ...string) {
	log, err := os.Create(s.path("stderr"))
	require.NoError(s.t, err)
	defer log.Close()
	args := []string{"serve", "--new", "--data", s.data(0), "--volume", "v", "--size", "1M", "--log-size", "8M", "--rail", s.names[0],
		"--nbd", "unix:" + s.path("nbd")}
	s.process, err = child.Program{Path: testenv.Program(s.t), Args: append(args, flags...), Stderr: log}.Start()
	require.NoError(s.t, err)
	s.t.Cleanup(s.process.Kill)
}

func (s *server) awaitReady() {
	_, err := io.ReadFull(s.process.Out, make([]byte, len("ready\n")))
	require.NoError(s.t, err, s.log())
}

func (s *server) log() string {
	b, _ := os.ReadFile(s.path("stderr"))
	return string(b)
}

// hangUp sends SIGHUP, and waits for the log to show a text once more than before the change.
func (s *server) hangUp(change func(), text string) {
	s.t.Helper()
	before := strings.Count(s.log(), text)
	change()
	require.NoError(s.t, s.process.Signal(syscall.SIGHUP))
	s.eventually(func() bool { return strings.Count(s.log(), text) > before })
}

// startTLS connects as an NBD client, and returns once the server has answered under TLS.
func (s *server) startTLS(cfg *tls.Config) (*tls.Conn, error) {
	const greeting, optionReply, optStartTLS = 18, 20, 5
	raw, err := net.Dial("unix", s.path("nbd"))
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = raw.Close() })
	require.NoError(s.t, raw.SetDeadline(time.Now().Add(time.Minute)))
	_, err = raw.Write(slices.Concat([]byte{0, 0, 0, 1}, option(optStartTLS)))
	require.NoError(s.t, err)
	_, err = io.ReadFull(raw, make([]byte, greeting+optionReply))
	require.NoError(s.t, err)
	c := tls.Client(raw, cfg)
	if _, err := c.Write(option(optStartTLS)); err != nil {
		return nil, err
	}
	_, err = io.ReadFull(c, make([]byte, optionReply))
	return c, err
}

// option encodes an NBD option without data.
func option(number uint32) []byte {
	return append(binary.BigEndian.AppendUint32([]byte("IHAVEOPT"), number), 0, 0, 0, 0)
}

func (s *server) presents(want *certs.Leaf, cfg *tls.Config) {
	s.t.Helper()
	c, err := s.startTLS(cfg)
	require.NoError(s.t, err)
	require.Equal(s.t, want.TLS.Certificate[0], c.ConnectionState().PeerCertificates[0].Raw)
}

func newAuthority(t *testing.T, name string) *certs.Authority {
	ca, err := certs.New(name)
	require.NoError(t, err)
	return ca
}

func issue(t *testing.T, ca *certs.Authority) *certs.Leaf {
	leaf, err := ca.Issue(certs.Request{Names: []string{"disk1"}})
	require.NoError(t, err)
	return leaf
}

func TestRenewedCertificateIsPresented(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const reloaded = "reloaded the TLS certificate"
	s := newServer(t)
	ca := newAuthority(t, "ca")
	old := issue(t, ca)
	renewed := issue(t, ca)
	install := func(leaf *certs.Leaf) {
		s.put("cert", leaf.CertPEM)
		s.put("key", leaf.Key)
	}
	install(old)
	s.launch("--tls-cert", s.path("cert"), "--tls-key", s.path("key"))
	s.awaitReady()
	anonymous := &tls.Config{RootCAs: ca.Pool(), ServerName: "disk1", MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS12}
	s.presents(old, anonymous)
	established, err := client.Dial(t.Context(), "unix:"+s.path("nbd"), "v")
	require.NoError(t, err)
	defer established.Close()

	for _, bad := range []struct {
		change func()
		reason string
	}{
		{func() { s.put("cert", renewed.CertPEM[:200]) }, "no END line"},
		{func() { s.put("cert", renewed.CertPEM) }, "private key does not match"},
		{func() { require.NoError(t, os.Remove(s.path("key"))) }, "no such file"},
		{func() {
			s.put("cert", renewed.CertPEM, ca.PEM()[:200])
			s.put("key", renewed.Key)
		}, "no END line"},
	} {
		s.hangUp(bad.change, bad.reason)
		s.presents(old, anonymous)
	}
	require.Contains(t, s.log(), "cannot reload TLS files; keeping the previous ones")
	require.NotContains(t, s.log(), reloaded)

	s.hangUp(func() { install(renewed) }, reloaded)
	s.presents(renewed, anonymous)

	install(old) // it takes no signal
	s.eventually(func() bool { return strings.Count(s.log(), reloaded) == 2 })
	s.presents(old, anonymous)
	require.NoError(t, established.Do(t.Context(), client.Request{Command: client.Write, Data: []byte("still connected")}))
}

func TestChangedClientAuthoritiesApply(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	s := newServer(t)
	ca := newAuthority(t, "old")
	next := newAuthority(t, "next")
	leaf := issue(t, ca)
	s.put("cert", leaf.CertPEM, leaf.Key)
	s.put("clients", ca.PEM())
	s.launch("--tls-cert", s.path("cert"), "--tls-key", s.path("cert"), "--tls-clients", s.path("clients"), "--require-tls")
	s.awaitReady()
	accepts := func(pairs ...tls.Certificate) bool {
		_, err := s.startTLS(&tls.Config{RootCAs: ca.Pool(), ServerName: "disk1", Certificates: pairs})
		return err == nil
	}
	newcomer := issue(t, next).TLS
	require.True(t, accepts(leaf.TLS))
	require.False(t, accepts(newcomer))
	require.False(t, accepts())

	s.put("clients", next.PEM())
	s.eventually(func() bool { return accepts(newcomer) })
	require.False(t, accepts(leaf.TLS))
	require.False(t, accepts())
}

func TestNodeSurvivesHangupsFromStartToStop(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	s := newServer(t)
	require.NoError(t, syscall.Mkfifo(s.path("settings"), 0o600))
	s.launch("--config", s.path("settings"))
	var settings *os.File
	s.eventually(func() bool { // it opens once the node is reading, and holds the node at the first step of its start
		settings, _ = os.OpenFile(s.path("settings"), os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return settings != nil
	})
	require.NoError(t, s.process.Signal(syscall.SIGHUP))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for s.process.Signal(syscall.SIGHUP) == nil {
			time.Sleep(time.Millisecond)
		}
	}()
	_, err := settings.WriteString("level: C\n")
	require.NoError(t, err)
	require.NoError(t, settings.Close())
	s.awaitReady()
	s.run(0, 0, "import", s.file([]byte("served")))
	s.eventually(func() bool { return strings.Contains(s.log(), "SIGHUP has no effect") })

	require.NoError(t, s.process.Signal(syscall.SIGTERM))
	<-ended
	require.NoError(t, s.process.End())
}

func TestAnEmptyFlagTurnsNoCheckOff(t *testing.T) {
	for _, flag := range []string{"--secret-file", "--tls-clients"} {
		root := rootCommand()
		root.SetArgs([]string{"serve", flag, ""})
		root.SetErr(io.Discard)
		require.ErrorContains(t, root.ExecuteContext(t.Context()), flag+" has no value")
	}
}
