package top

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"railyard/internal/base/cause"
	"railyard/snapshot"
)

const (
	answerLimit = 5 * time.Second
	maxAnswer   = 64 << 20 // bytes
)

// Errors of asking a node.
var (
	// ErrAddress: no place to ask.
	ErrAddress = errors.New("expected an admin address such as 127.0.0.1:7480")
	// ErrToken: the node wants a token, or another one.
	ErrToken = errors.New("missing or invalid token (set RAILYARD_TOKEN or --token-file)")
	// ErrAnswer: somebody answers there, and it is no node.
	ErrAnswer = errors.New("no Railyard admin server at this address")
)

// Node is where a node's page is.
type Node struct {
	// TokenFile is the value of --token-file, if the token is from there.
	TokenFile string

	url    string
	token  string
	client *http.Client
}

// At reads an address: host:port, or a URL. The error wraps ErrAddress.
func At(address, token string) (*Node, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Port() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("%w, got %q", ErrAddress, address)
	}
	// The transport is its own: nothing of it is left when the program ends.
	return &Node{url: u.Scheme + "://" + u.Host + "/api/state", token: token, client: &http.Client{
		Timeout: answerLimit, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// Raw asks for the state, as JSON on one line.
func (n *Node) Raw(ctx context.Context) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, n.url, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAddress, err)
	}
	if n.token != "" {
		r.Header.Set("Authorization", "Bearer "+n.token)
	}
	answer, err := send(n.client, r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	switch {
	case answer.StatusCode == http.StatusUnauthorized:
		return nil, n.tokenError()
	case answer.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%w: %s", ErrAnswer, answer.Status)
	}
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return nil, fmt.Errorf("reading the response: %w", err)
	}
	return text, nil
}

// tokenError returns the error for a request that the node has refused because of its token.
func (n *Node) tokenError() error {
	switch {
	case n.TokenFile == "":
		return ErrToken
	case n.token == "":
		return cause.Reword(ErrToken, "the node requires a token, but --token-file %q is empty", n.TokenFile)
	}
	return cause.Reword(ErrToken, "the token in --token-file %q is not the node's", n.TokenFile)
}

// send makes a request. Its error does not quote an answer in another protocol, as that of net/http does.
func send(client *http.Client, r *http.Request) (*http.Response, error) {
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	answer, err := client.Do(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	switch {
	case err == nil:
		return answer, nil
	case connected.Load() && !os.IsTimeout(err) && r.Context().Err() == nil:
		return nil, fmt.Errorf("%w: the port gave no HTTP response; use the address in Config.Admin or --admin, not a rail's", ErrAnswer)
	}
	return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
}

// requestFirst is a connection that is read only once it has been written to. A rail's listener speaks first, and net/http would log
// those bytes as an unsolicited response.
type requestFirst struct {
	net.Conn
	readable <-chan struct{}
	release  func()
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	readable := make(chan struct{})
	return &requestFirst{conn, readable, sync.OnceFunc(func() { close(readable) })}, nil
}

func (c *requestFirst) Read(b []byte) (int, error) {
	<-c.readable
	return c.Conn.Read(b)
}

func (c *requestFirst) Write(b []byte) (int, error) {
	c.release()
	return c.Conn.Write(b)
}

func (c *requestFirst) Close() error {
	defer c.release()
	return c.Conn.Close()
}

// Look asks for the state.
func (n *Node) Look(ctx context.Context) (*snapshot.Node, error) {
	text, err := n.Raw(ctx)
	if err != nil {
		return nil, err
	}
	var s snapshot.Node
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, fmt.Errorf("%w: invalid response: %w", ErrAnswer, err)
	}
	return &s, nil
}
