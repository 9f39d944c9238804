//go:build promtool

package operations

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rail"
)

const scrapeInterval = 15 * time.Second

// scenario is an incident. fired are the alerts that fire at some time, once each; ongoing those that still do two minutes after it.
type scenario struct {
	name, fired, ongoing string
	configure            func(int, *actors.Config)
	play                 func(*pair)
	tls                  bool  // node 0 has TLS files
	shop                 *shop // if set, node 0 runs it
	quorum               int   // if set, the nodes are the members of a cluster
	further              int   // nodes beyond the pair
}

func fourConnections(_ int, c *actors.Config) { c.Rails[0].Connections, c.Rails[1].Connections = 4, 4 }

func oneNICAtThePeer(node int, c *actors.Config) { c.Rails = c.Rails[:2-node] }

var _, loseTenPercent = losing(10)

var theShop shop

func (s *shop) outage(length time.Duration) {
	s.down.Store(true)
	time.Sleep(length)
	s.down.Store(false)
}

var scenarios = []scenario{
	{name: "a peer shuts down", play: func(p *pair) { require.NoError(p.t, p.Stop(1)) }},
	{name: "a peer crashes", fired: "PeerLost", ongoing: "PeerLost", play: func(p *pair) { p.Kill(1) }},
	{name: "a partition heals", fired: "PeerLost", play: func(p *pair) {
		p.Partition(1)
		time.Sleep(2 * time.Minute)
		p.Heal()
		_, err := p.Node(1).Connect(p.t.Context(), p.Node(0).Address())
		require.NoError(p.t, err)
	}},
	{name: "a NIC with four connections fails", fired: "RailDown OneRailLeft", ongoing: "RailDown OneRailLeft", configure: fourConnections,
		play: func(p *pair) { p.Cut(0, 1) }},
	{name: "a healthy peer has one NIC", configure: oneNICAtThePeer, play: func(p *pair) { require.Len(p.t, p.peers[0].Rails(), 2) }},
	{name: "a drained NIC is unplugged", configure: fourConnections, play: func(p *pair) {
		require.NoError(p.t, p.Node(0).Drain(p.t.Context(), p.Address(0, 1)))
		p.Cut(0, 1)
	}},
	{name: "the peer drains a failed NIC", fired: "RailDown OneRailLeft", play: func(p *pair) {
		p.Cut(1, 1)
		time.Sleep(2 * time.Minute)
		require.NoError(p.t, p.Node(1).Drain(p.t.Context(), p.Address(1, 1)))
	}},
	{name: "a NIC flaps", fired: "RailFlaps", ongoing: "RailFlaps", play: func(p *pair) {
		for range 7 {
			p.Cut(0, 1)
			p.Heal()
			time.Sleep(settle)
		}
	}},
	{name: "a rail loses packets", fired: "RailDegraded", ongoing: "RailDegraded", configure: loseTenPercent, play: func(p *pair) {
		defer p.load()()
		time.Sleep(3 * time.Second)
	}},
	{name: "the first failover is slow", fired: "SlowFailover", ongoing: "SlowFailover", play: func(p *pair) {
		defer p.load()()
		p.progresses()
		p.Cut(0, 0)
		p.Cut(0, 1)
		time.Sleep(time.Second)
		p.Heal()
	}},
	{name: "the peer keeps pausing", fired: "Suspicions", ongoing: "Suspicions", play: func(p *pair) {
		key := p.region(1)
		for range 12 {
			p.Partition(1)
			time.AfterFunc(1500*time.Millisecond, p.Heal)
			require.NoError(p.t, p.peers[0].Put(p.t.Context(), key, 0, []byte{1}))
			time.Sleep(settle)
		}
	}},
	{name: "the receiver is slow", fired: "WindowFull", ongoing: "WindowFull", configure: smallWindow,
		play: func(p *pair) { p.overload(6 * time.Minute) }},
	{name: "a healthy node is busy", play: func(p *pair) {
		serve(p.t, p.Node(0), "busy", 200*time.Millisecond)
		serve(p.t, p.Node(1), "service", 190*time.Millisecond)
		p.send(1, "busy", 2, 1000)
		for range 2000 {
			p.send(1, "busy", 1, 1000)
			require.NoError(p.t, callers["call"](p.Node(0), p.Node(1).PID("service"), []byte{1}, time.Minute))
			time.Sleep(8 * time.Millisecond)
		}
	}},
	{name: "an actor is stuck", fired: "ActorBacklog", ongoing: "ActorBacklog", play: func(p *pair) {
		serve(p.t, p.Node(0), "stuck", forever)
		p.send(1, "stuck", 1, 1)
	}},
	{name: "an actor holds the memory", fired: "ActorBacklog MemoryShort",
		configure: func(_ int, c *actors.Config) { c.MaxMessage, c.MaxMemory = 512<<10, 1<<20 }, play: func(p *pair) {
			serve(p.t, p.Node(0), "writer", 2*time.Minute)
			p.send(1, "writer", 1, 400<<10)
			time.Sleep(2 * time.Minute)
		}},
	{name: "the peer's actor is stuck", fired: "MessagesLost", ongoing: "MessagesLost", configure: smallWindow, play: func(p *pair) {
		serve(p.t, p.Node(1), "stuck", forever)
		p.send(0, "stuck", 10, 60<<10)
	}},
	{name: "an actor keeps panicking", fired: "ActorRestarts", ongoing: "ActorRestarts", play: func(p *pair) { p.crash("parser", 7) }},
	{name: "calls are slow", fired: "SlowCalls", ongoing: "SlowCalls", play: func(p *pair) {
		serve(p.t, p.Node(1), "service", 2*time.Second)
		for range 180 {
			require.NoError(p.t, callers["call"](p.Node(0), p.Node(1).PID("service"), []byte{1}, time.Minute))
		}
	}},
	{name: "calls fail", fired: "CallsFail", ongoing: "CallsFail", play: func(p *pair) {
		for range 240 {
			require.Error(p.t, callers["call"](p.Node(0), p.Node(1).PID("missing"), []byte{1}, time.Minute))
			time.Sleep(time.Second)
		}
	}},
	{name: "callers cancel a third of their calls", play: func(p *pair) {
		serve(p.t, p.Node(1), "service", 300*time.Millisecond)
		for i := range 720 {
			ctx, cancel := context.WithCancel(p.t.Context())
			time.AfterFunc(time.Duration(1+i%3*900)*time.Millisecond, cancel)
			_, err := p.Node(0).Ask(ctx, p.Node(1).PID("service"), []byte{1})
			require.Equal(p.t, i%3 == 0, errors.Is(err, context.Canceled))
			time.Sleep(300 * time.Millisecond)
		}
	}},
	{name: "an actor answers with errors", play: func(p *pair) {
		refuser := p.Node(1).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if c.Sender() != nil {
				c.Respond(errors.New("no funds"))
			}
		}))
		for range 240 {
			require.Error(p.t, callers["call"](p.Node(0), p.Node(1).PID(refuser.Id), []byte{1}, time.Minute))
			time.Sleep(time.Second)
		}
	}},
	{name: "a member leaves", quorum: 1, play: func(p *pair) {
		cluster.GetCluster(p.Node(1).System).Shutdown(true)
		require.NoError(p.t, p.Stop(1))
	}},
	{name: "this member leaves, and its node runs on", quorum: 1, play: func(p *pair) {
		cluster.GetCluster(p.Node(0).System).Shutdown(true)
	}},
	{name: "a member crashes", quorum: 2, further: 1, fired: "MemberRemoved", ongoing: "MemberRemoved", play: func(p *pair) { p.Kill(1) }},
	{name: "a crash takes the quorum", quorum: 2, fired: "PeerLost NoQuorum QuorumLost", ongoing: "PeerLost NoQuorum QuorumLost",
		play: func(p *pair) { p.Kill(1) }},
	{name: "a partition takes the quorum between two scrapes", quorum: 2, fired: "QuorumLost", ongoing: "QuorumLost", play: func(p *pair) {
		p.Partition(1)
		time.Sleep(6 * time.Second)
		p.Heal()
	}},
	{name: "the store is down for two minutes", shop: &theShop, fired: "StoreUnusable", play: func(*pair) { theShop.outage(2 * time.Minute) }},
	{name: "the store restarts", shop: &theShop, play: func(*pair) { theShop.outage(30 * time.Second) }},
	{name: "a durable message keeps failing", shop: &theShop, fired: "DurableWorkFails", ongoing: "DurableWorkFails", play: func(p *pair) {
		theShop.place(p.t, p.Node(0).Node)
		time.Sleep(4 * time.Minute)
	}},
	{name: "regions leak", fired: "RegionsRunOut", ongoing: "RegionsRunOut", configure: func(_ int, c *actors.Config) { c.MaxRegions = 1 },
		play: func(p *pair) { p.region(0) }},
	{name: "a certificate expires", fired: "CertificateExpiring CertificateInvalid", ongoing: "CertificateInvalid",
		tls: true, play: func(*pair) { time.Sleep(certificateLife) }},
	{name: "a renewal goes wrong", fired: "CertificateReloadFailed", ongoing: "CertificateReloadFailed",
		tls: true, play: (*pair).emptyKeyFile},
	{name: "events overflow", fired: "EventsMissed", ongoing: "EventsMissed", play: func(p *pair) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the watcher cannot keep up
		for range 2 {
			for range 5000 {
				p.Node(0).Events().Publish(rail.Event{Kind: rail.DeviceLink})
			}
			time.Sleep(time.Second)
		}
	}},
}

// record plays the scenario and returns the scrapes of node 0.
func (s scenario) record(t *testing.T) (scrapes []map[string]float64) {
	x, export := newExporter(t)
	opts := []actorstest.Option{export}
	if s.configure != nil {
		opts = append(opts, actorstest.Configure(s.configure))
	}
	var paths actors.TLSPaths
	if s.tls {
		var option actorstest.Option
		paths, option = withTLSFiles(t)
		opts = append(opts, option)
	}
	if s.shop != nil {
		opts = append(opts, on(0, func(c *actors.Config) { c.Setup = s.shop.join }))
	}
	if s.quorum > 0 {
		opts = append(opts, members(t, s.quorum))
	}
	p, over := pairAmong(t, 2+s.further, opts...), make(chan struct{})
	p.tlsPaths = paths
	go func() {
		defer close(over)
		time.Sleep(2*scrapeInterval + 900*time.Millisecond)
		s.play(p)
		time.Sleep(2 * time.Minute)
	}()
	for {
		select {
		case <-over:
			return scrapes
		case <-time.After(scrapeInterval):
			scrapes = append(scrapes, x.scrape())
		}
	}
}

// unitTest returns a test file for promtool.
func (s scenario) unitTest(rules string, scrapes []map[string]float64) string {
	var b strings.Builder
	fmt.Fprintf(&b, "rule_files: [%q]\nevaluation_interval: %s\ntests:\n- interval: %[2]s\n  input_series:\n", rules, scrapeInterval)
	all := make(map[string]float64)
	for _, scrape := range scrapes {
		maps.Copy(all, scrape)
	}
	for series := range all {
		var values []string
		gap := "_"
		for _, scrape := range scrapes {
			if value, there := scrape[series]; there {
				values, gap = append(values, fmt.Sprintf("%f", value)), "stale"
			} else {
				values, gap = append(values, gap), "_"
			}
		}
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		fmt.Fprintf(&b, "  - {series: '%s{instance=\"a\",job=\"app\",%s}', values: '%s'}\n", name, labels, strings.Join(values, " "))
	}
	b.WriteString("  promql_expr_test:\n")
	const firing = `ALERTS{alertstate="firing",instance="a"}`
	for expr, alerts := range map[string]string{firing: s.ongoing, "max_over_time(" + firing + "[1d])": s.fired} {
		fmt.Fprintf(&b, "  - expr: count by (alertname) (%s)\n    eval_time: %s\n    exp_samples:\n", expr, time.Duration(len(scrapes)-1)*scrapeInterval)
		for _, alert := range strings.Fields(alerts) {
			fmt.Fprintf(&b, "    - {labels: '{alertname=\"Railyard%s\"}', value: 1}\n", alert)
		}
	}
	return b.String()
}

func TestAlerts(t *testing.T) {
	rules, err := filepath.Abs("../../../docs/alerts.yml")
	require.NoError(t, err)
	var tested []string
	for _, s := range scenarios {
		tested = append(tested, strings.Fields(s.fired)...)
		t.Run(s.name, func(t *testing.T) {
			var scrapes []map[string]float64
			bubble.Test(t, func(t *testing.T) { scrapes = s.record(t) })
			file := filepath.Join(t.TempDir(), "test.yml")
			require.NoError(t, os.WriteFile(file, []byte(s.unitTest(rules, scrapes)), 0o600))
			out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput()
			require.NoError(t, err, "%s", out)
		})
	}
	t.Run("replicator", func(t *testing.T) {
		out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", "testdata/replicator-alerts.yml").CombinedOutput()
		require.NoError(t, err, "%s", out)
	})
	text, err := os.ReadFile(rules)
	require.NoError(t, err)
	for _, rule := range regexp.MustCompile(`alert: Railyard(\w+)`).FindAllStringSubmatch(string(text), -1) {
		require.Contains(t, tested, rule[1], "no scenario fires it")
	}
}
