package admin

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/internal/support/leaks"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/snapshot"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const patience = 20 * time.Second

// looked is a page over a node that counts how often it is looked at.
type looked struct {
	*Server
	times atomic.Int64
}

func newLooked(t testing.TB, cfg Config) *looked {
	l := &looked{}
	cfg.Look = func() snapshot.Node {
		return snapshot.Node{Name: fmt.Sprintf("look %d", l.times.Add(1)), Endpoints: []snapshot.Endpoint{}}
	}
	if cfg.Address == "" {
		cfg.Address = "127.0.0.1:0"
	}
	var err error
	l.Server, err = Start(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, l.Close()) })
	return l
}

// client keeps no connection, and follows nothing.
var client = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

// ask makes a request; edit may be nil.
func ask(t testing.TB, method, to, body string, edit func(*http.Request)) (int, string, http.Header) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, to, strings.NewReader(body))
	require.NoError(t, err)
	if edit != nil {
		edit(r)
	}
	answer, err := client.Do(r)
	require.NoError(t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	return answer.StatusCode, string(text), answer.Header
}

func TestWhereAPageMayListen(t *testing.T) {
	token := strings.Repeat("x", minToken)
	for _, c := range []struct {
		address, token string
		want           error
	}{
		{"127.0.0.1:0", "", nil}, {"[::1]:7480", "", nil}, {"0.0.0.0:7480", token, nil}, {"10.0.0.1:7480", token, nil},
		{"0.0.0.0:7480", "", ErrOpen}, {"[::]:7480", "", ErrOpen}, {"10.0.0.1:7480", "", ErrOpen},
		{"127.0.0.1:0", "secret", ErrToken}, {"localhost:7480", "", ErrAddress}, {":7480", token, ErrAddress}, {"", "", ErrAddress},
	} {
		if c.want == nil {
			assert.NoError(t, Validate(c.address, c.token), c.address)
		} else {
			assert.ErrorIs(t, Validate(c.address, c.token), c.want, c.address)
		}
	}
	l := newLooked(t, Config{})
	_, err := Start(Config{Address: strings.TrimSuffix(strings.TrimPrefix(l.URL(), "http://"), "/"), Look: l.cfg.Look})
	require.ErrorIs(t, err, ErrListen)
	_, err = Start(Config{Address: "127.0.0.1:0", Panels: []Panel{{Name: "a"}, {Name: "a"}}})
	require.ErrorIs(t, err, ErrPanel)
	_, err = Start(Config{Address: "127.0.0.1:0", Panels: []Panel{{Name: "../a"}}})
	require.ErrorIs(t, err, ErrPanel)
}

// elsewhere are addresses of other hosts, but for the names of XML, which nobody asks for.
var elsewhere = regexp.MustCompile(`(https?:)?//[a-z0-9.-]+\.[a-z]{2,}[^\s"']*`)

func TestThePageAsksNoOtherHost(t *testing.T) {
	l := newLooked(t, Config{})
	names := []string{""}
	for name := range embedded() {
		names = append(names, name)
	}
	require.Greater(t, len(names), 8)
	for _, name := range names {
		code, text, h := ask(t, "GET", l.URL()+name, "", nil)
		assert.Equal(t, http.StatusOK, code, name)
		assert.NotEmpty(t, text, name)
		assert.Contains(t, h.Get("Content-Security-Policy"), "default-src 'none'", name)
		for _, to := range elsewhere.FindAllString(text, -1) {
			assert.True(t, strings.HasPrefix(to, "http://www.w3.org/") || strings.HasPrefix(name, "uplot"), "%s names %s", name, to)
		}
		code, _, _ = ask(t, "GET", l.URL()+name, "", func(r *http.Request) { r.Header.Set("If-None-Match", h.Get("ETag")) })
		assert.Equal(t, http.StatusNotModified, code, name)
	}
	code, _, _ := ask(t, "GET", l.URL()+"nothing", "", nil)
	assert.Equal(t, http.StatusNotFound, code)
	assert.Zero(t, l.times.Load(), "files cost the node nothing")
}

func TestOneSnapshotIsForAll(t *testing.T) {
	l := newLooked(t, Config{})
	var wait, reading = make(chan struct{}), 8
	for range reading {
		go func() {
			defer func() { wait <- struct{}{} }()
			for range 4 {
				l.state.now()
			}
		}()
	}
	for range reading {
		<-wait
	}
	first, number, left := l.state.now()
	assert.LessOrEqual(t, left, slowest)
	l.state.taken = l.state.taken.Add(-slowest)
	second, next, _ := l.state.now()
	assert.Equal(t, number+1, next)
	assert.NotEqual(t, string(first), string(second))
	assert.LessOrEqual(t, l.times.Load(), int64(next), "no look without a snapshot")
}

func TestWhatTakesLongToMakeIsMadeSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := state{sample: func() []byte {
			time.Sleep(20 * time.Millisecond)
			return []byte("{}")
		}}
		_, first, left := s.now()
		assert.Greater(t, left, 3*sampleEvery, "a hundredth of the time is for snapshots")
		assert.LessOrEqual(t, left, slowest)
		_, second, _ := s.now()
		assert.Equal(t, first, second)
	})
}

// stream reads snapshots off a stream until it has so many.
func stream(ctx context.Context, t *testing.T, to string, many int) (names []string) {
	t.Helper()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, to+"api/stream", nil)
	require.NoError(t, err)
	answer, err := client.Do(r)
	require.NoError(t, err)
	defer answer.Body.Close()
	require.Equal(t, http.StatusOK, answer.StatusCode)
	lines := bufio.NewScanner(answer.Body)
	for len(names) < many && lines.Scan() {
		if text, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			var n snapshot.Node
			require.NoError(t, json.Unmarshal([]byte(text), &n))
			names = append(names, n.Name)
		}
	}
	return names
}

func TestAStreamBringsEachSnapshotOnce(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	l := newLooked(t, Config{})
	names := stream(t.Context(), t, l.URL(), 3)
	assert.Equal(t, []string{"look 1", "look 2", "look 3"}, names)
	require.Eventually(t, func() bool { return len(l.viewers) == 0 }, patience, time.Millisecond, "the viewer has gone")
	looks := l.times.Load()
	time.Sleep(2 * sampleEvery)
	assert.LessOrEqual(t, l.times.Load(), looks+1, "nobody looks, and nothing runs")
	for range maxViewers {
		l.viewers <- struct{}{}
	}
	code, text, _ := ask(t, "GET", l.URL()+"api/stream", "", nil)
	assert.Equal(t, http.StatusServiceUnavailable, code)
	assert.Contains(t, text, "viewers")
	for range maxViewers {
		<-l.viewers
	}
}

func TestEventsAndMetricsAreThere(t *testing.T) {
	events := rail.NewEvents()
	l := newLooked(t, Config{Events: events})
	events.Publish(rail.Event{Kind: rail.RailDown, Peer: "peer", Cause: errors.New("<cable>")})
	require.Eventually(t, func() bool {
		_, text, _ := ask(t, "GET", l.URL()+"api/state", "", nil)
		return strings.Contains(text, "<cable>")
	}, patience, 100*time.Millisecond)
	require.Eventually(t, func() bool {
		_, text, _ := ask(t, "GET", l.URL()+"metrics", "", nil)
		return strings.Contains(text, `railyard_events_total{kind="RailDown"} 1`) && strings.Contains(text, "railyard_endpoints 0") &&
			strings.Contains(text, "go_goroutines")
	}, patience, 100*time.Millisecond)
}

func TestPanels(t *testing.T) {
	var said atomic.Value
	l := newLooked(t, Config{Panels: []Panel{{
		Name: "demo", Script: []byte("export default {}"), State: func() any { return map[string]int{"lost": 0} },
		Act: func(_ context.Context, command string) error {
			said.Store(command)
			if command == "fail" {
				return errors.New("no such cable")
			}
			return nil
		}}, {Name: "odd", State: func() any { return func() {} }}}})
	_, text, _ := ask(t, "GET", l.URL()+"api/state", "", nil)
	assert.Contains(t, text, `"demo":{"lost":0}`)
	assert.Contains(t, text, `"odd":{"error":`)
	_, text, _ = ask(t, "GET", l.URL()+"panels.js", "", nil)
	assert.Equal(t, "export default [\"demo\"];\n", text)
	code, text, _ := ask(t, "GET", l.URL()+"panel/demo.js", "", nil)
	assert.Equal(t, http.StatusOK, code)
	assert.Equal(t, "export default {}", text)
	code, _, _ = ask(t, "POST", l.URL()+"panel/demo", " cut 1 reset\n", nil)
	assert.Equal(t, http.StatusNoContent, code)
	assert.Equal(t, "cut 1 reset", said.Load())
	code, text, _ = ask(t, "POST", l.URL()+"panel/demo", "fail", nil)
	assert.Equal(t, http.StatusBadRequest, code)
	assert.Contains(t, text, "no such cable")
	code, _, _ = ask(t, "POST", l.URL()+"panel/demo", strings.Repeat("x", maxCommand+1), nil)
	assert.Equal(t, http.StatusBadRequest, code)
	assert.Equal(t, "fail", said.Load(), "what is too long is not carried out")
	code, _, _ = ask(t, "POST", l.URL()+"panel/odd", "x", nil)
	assert.NotEqual(t, http.StatusNoContent, code, "it takes no commands")
}

// A page of another site can reach loopback through the browser of whoever looks at it: it gets nothing, and commands nothing.
func TestOtherSitesGetNothing(t *testing.T) {
	acted := false
	l := newLooked(t, Config{Panels: []Panel{{Name: "demo", Act: func(context.Context, string) error { acted = true; return nil }}}})
	for _, host := range []string{"evil.example", "evil.example:80", "10.0.0.1:7480", "127.0.0.1.evil.example", ""} {
		code, text, _ := ask(t, "GET", l.URL()+"api/state", "", func(r *http.Request) {
			r.Host = host
			if host == "" {
				r.Host = "0.0.0.0"
			}
		})
		assert.Equal(t, http.StatusMisdirectedRequest, code, host)
		assert.NotContains(t, text, "look")
	}
	for _, host := range []string{"localhost:1", "127.0.0.2", "[::1]:80", "localhost"} {
		code, _, _ := ask(t, "GET", l.URL()+"api/state", "", func(r *http.Request) { r.Host = host })
		assert.Equal(t, http.StatusOK, code, host)
	}
	for name, value := range map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "http://evil.example"} {
		code, _, _ := ask(t, "POST", l.URL()+"panel/demo", "cut all", func(r *http.Request) { r.Header.Set(name, value) })
		assert.Equal(t, http.StatusForbidden, code, name)
	}
	assert.False(t, acted)
}

func TestATokenIsAskedFor(t *testing.T) {
	token := "0123456789abcdef-right"
	l := newLooked(t, Config{Token: token, Panels: []Panel{{Name: "demo", Script: []byte("export default {};")}}})
	get := func(edit func(*http.Request)) int {
		code, text, _ := ask(t, "GET", l.URL()+"api/state", "", edit)
		assert.Equal(t, code == http.StatusOK, strings.Contains(text, "look"))
		return code
	}
	bearer := func(token string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
	}
	assert.Equal(t, http.StatusUnauthorized, get(nil))
	assert.Equal(t, http.StatusUnauthorized, get(bearer("0123456789abcdef-wrong")))
	assert.Equal(t, http.StatusOK, get(bearer(token)))
	assert.Equal(t, http.StatusOK, get(func(r *http.Request) { bearer(token)(r); r.Host = "node.example" }), "any name will do")

	form := func(token string) (int, string) {
		code, text, h := ask(t, "POST", l.URL()+"login", url.Values{"token": {token}}.Encode(), func(r *http.Request) {
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		})
		assert.Empty(t, h.Get("Set-Cookie"), "a browser would send it to the host's other ports")
		return code, text
	}
	for path, want := range map[string]int{"": 200, "page.js": 200, "panels.js": 200, "panel/demo.js": 200, "login": 303,
		"api/stream": 401, "metrics": 401, "log": 401, "page.js/../metrics": 401, "nothing": 401} {
		code, _, _ := ask(t, "GET", l.URL()+path, "", nil)
		assert.Equal(t, want, code, path)
	}
	code, _ := form("nonsense")
	assert.Equal(t, http.StatusUnauthorized, code)
	code, text := form(token)
	assert.Equal(t, http.StatusOK, code)
	assert.NotContains(t, text, token)
	pass := func(r *http.Request) { r.Header.Set(passHeader, text) }
	assert.Equal(t, http.StatusOK, get(pass))
	assert.Equal(t, http.StatusUnauthorized, get(func(r *http.Request) { r.Header.Set(passHeader, newGuard(token+"2").pass) }))
	for i := range 30 {
		form("nonsense")
		assert.Equal(t, http.StatusUnauthorized, get(bearer(strings.Repeat("x", i))))
	}
	code, _ = form(token)
	assert.Equal(t, http.StatusOK, code, "wrong tokens lock nobody out")
	assert.Equal(t, http.StatusOK, get(bearer(token)))
	assert.Equal(t, http.StatusOK, get(pass), "who is in stays in")
}

func TestCloseEndsWhatIsOpen(t *testing.T) {
	l := newLooked(t, Config{})
	done := make(chan []string, 1)
	go func() { done <- stream(context.WithoutCancel(t.Context()), t, l.URL(), 1000) }()
	require.Eventually(t, func() bool { return len(l.viewers) == 1 }, patience, time.Millisecond)
	require.NoError(t, l.Close())
	require.NoError(t, l.Close(), "once more does nothing")
	select {
	case <-done:
	case <-time.After(patience):
		t.Fatal("the stream goes on")
	}
}

// Browsers open connections before they know what to ask.
func TestCloseWaitsForNobodyWhoIsSilent(t *testing.T) {
	l := newLooked(t, Config{})
	c, err := net.Dial("tcp", l.listener.Addr().String())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	require.Eventually(t, func() bool {
		l.silent.mu.Lock()
		defer l.silent.mu.Unlock()
		return len(l.silent.conns) == 1
	}, patience, time.Millisecond)
	require.NoError(t, l.Close())
}

// BenchmarkSample is one snapshot of 200 peers with five rails each, serialized: what a node pays twice a second while somebody looks.
func BenchmarkSample(b *testing.B) {
	n := snapshot.Node{}
	for p := range 200 {
		e := snapshot.Endpoint{Peer: fmt.Sprintf("10.0.%d.1:7400", p), Name: fmt.Sprintf("node-%d", p)}
		for r := range 5 {
			e.Rails = append(e.Rails, snapshot.Rail{ID: uint32(r), Kind: "tcp", Local: fmt.Sprintf("10.%d.0.1:7400", r),
				Remote: fmt.Sprintf("10.%d.%d.1:7400", r, p), State: rail.Up, Rate: 1.25e9 / 3, BytesIn: 1 << 40, BytesOut: 1 << 41})
		}
		n.Endpoints = append(n.Endpoints, e)
	}
	s := &Server{cfg: Config{Look: func() snapshot.Node { return n }}}
	b.ReportAllocs()
	for b.Loop() {
		b.SetBytes(int64(len(s.sample())))
	}
}

func TestTheLevelOfTheLogChangesWhileItRuns(t *testing.T) {
	level := zap.NewAtomicLevel()
	l := newLooked(t, Config{LogLevel: level})
	code, text, _ := ask(t, http.MethodGet, l.URL()+"log", "", nil)
	assert.Equal(t, http.StatusOK, code)
	assert.JSONEq(t, `{"level":"info"}`, text)
	form := func(r *http.Request) { r.Header.Set("Content-Type", "application/x-www-form-urlencoded") } // as curl -d sends it
	code, text, _ = ask(t, http.MethodPut, l.URL()+"log", "level=debug", form)
	assert.Equal(t, http.StatusOK, code, text)
	assert.Equal(t, zap.DebugLevel, level.Level())
	code, _, _ = ask(t, http.MethodPut, l.URL()+"log", "level=loud", form)
	assert.Equal(t, http.StatusBadRequest, code)
	code, _, _ = ask(t, http.MethodPut, l.URL()+"log", "level=error", func(r *http.Request) { form(r); r.Header.Set("Sec-Fetch-Site", "cross-site") })
	assert.Equal(t, http.StatusForbidden, code, "not for pages of others")
	assert.Equal(t, zap.DebugLevel, level.Level())
	code, _, _ = ask(t, http.MethodGet, newLooked(t, Config{}).URL()+"log", "", nil)
	assert.Equal(t, http.StatusNotFound, code, "where nothing is to be set")
}
