package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/internal/support/raced"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

// departuresResult has what this process held after the first peers had left, and after all had.
type departuresResult struct {
	peers, first, killed int
	early, late          footprint
}

// footprint is what a node holds while no peer is connected. series leaves out lost, the series of lost peers.
type footprint struct {
	usage
	series, lost uint64
}

const (
	// maxLostSeries is the limit in docs/internals/connections.md.
	maxLostSeries = 512
	// visitorsAtOnce is how many peers share a child process.
	visitorsAtOnce = 50
	// visitOutage is the server's OutageLimit, after which it gives up on a killed peer.
	visitOutage = 4 * time.Second
)

func (d *departuresResult) rows() []row {
	number := func(n uint64) string { return fmt.Sprint(n) }
	kib := func(n uint64) string { return fmt.Sprint(n>>10, " KiB") }
	flat := func(what string, early, late uint64, text func(uint64) string) row {
		return below(fmt.Sprintf("%s: %s after %d peers; at the end", what, text(early), d.first), late, early+early/10+1, text)
	}
	return []row{
		figure("peers that came and left, and those of them that were killed", fmt.Sprint(d.peers, ", ", d.killed)),
		flat("heap", d.early.Heap, d.late.Heap, kib),
		flat("goroutines", d.early.Goroutines, d.late.Goroutines, number),
		flat("descriptors", d.early.Descriptors, d.late.Descriptors, number),
		flat("metric series", d.early.series, d.late.series, number),
		below("series of lost peers besides", d.late.lost, maxLostSeries+1, number),
	}
}

// departures lets peers use a node of this process, and leave.
func departures(ctx context.Context, c counts) (d *departuresResult, err error) {
	server, err := startLight("127.0.0.1", actors.Config{OutageLimit: visitOutage, Admin: "127.0.0.1:0"})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, server.shutdown(patience)) }()
	v := visits{Server: server.node.Address(), Seed: c.seed}
	if v.Key, err = server.serveVisitors(); err != nil {
		return nil, err
	}
	server.warmUp()
	d = &departuresResult{peers: c.visitors, first: c.firstVisitors}
	for _, stage := range []struct {
		until  int
		result *footprint
	}{{d.first, &d.early}, {d.peers, &d.late}} {
		for ; v.First < stage.until; v.First += v.Count {
			v.Count = min(visitorsAtOnce, stage.until-v.First)
			killed, err := visitAndKill(ctx, v)
			if err != nil {
				return nil, fmt.Errorf("seed %d, peers from %d: %w", v.Seed, v.First, err)
			}
			d.killed += killed
		}
		if *stage.result, err = server.settledFootprint(ctx); err != nil {
			return nil, err
		}
	}
	return d, nil
}

func visitAndKill(ctx context.Context, v visits) (killed int, err error) {
	p, err := spawn(ctx, childConfig{}, nodeproc.Options{})
	if err != nil {
		return 0, err
	}
	defer p.Kill()
	return visitCommand.Call(ctx, p.Process, v)
}

// serveVisitors starts the greeter and the stream service, and returns the key of a region.
func (h host) serveVisitors() (key []byte, err error) {
	_, err = h.system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Watch(ctx.Sender())
			ctx.RequestFuture(ctx.Sender(), wrapperspb.Bool(true), time.Millisecond) // it is never answered
			ctx.Respond(m)
		}
	}), "greeter")
	if err != nil {
		return nil, err
	}
	l, err := h.node.Listen(echoService)
	if err != nil {
		return nil, err
	}
	go echoStreams(l)
	memory := make([]byte, regionSize)
	if raced.On { // the visitors' puts and gets overlap on purpose, and the detector watches only Go's heap
		memory, err = h.node.Alloc(regionSize)
		if err != nil {
			return nil, err
		}
	}
	region, err := h.node.Register(memory, rma.RemoteRead|rma.RemoteWrite)
	if err != nil {
		return nil, err
	}
	return region.Key().MarshalBinary()
}

// echoStreams runs until the node shuts down.
func echoStreams(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(conn, conn) // it fails if the peer leaves the stream open
			_ = conn.Close()
		}()
	}
}

// settledFootprint waits until no peer is connected, and neither goroutines nor heap shrink any more.
func (h host) settledFootprint(ctx context.Context) (f footprint, err error) {
	for steady := 0; steady < 10; {
		select {
		case <-ctx.Done():
			return f, fmt.Errorf("%d peers are still connected: %w", len(h.node.Flow()), ctx.Err())
		case <-time.After(visitOutage / 16):
		}
		if len(h.node.Flow()) > 0 {
			continue
		}
		before := f.usage
		f.usage, err = measureUsage()
		if err != nil {
			return f, err
		}
		steady++
		if f.Goroutines != before.Goroutines || f.Heap < before.Heap-before.Heap/100 {
			steady = 0
		}
	}
	f.series, f.lost, err = countSeries(ctx, strings.TrimSuffix(h.node.AdminURL(), "/")+"/metrics")
	return f, err
}

func countSeries(ctx context.Context, url string) (series, lost uint64, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, 0, err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, 0, err
	}
	text, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil || response.StatusCode != http.StatusOK {
		return 0, 0, errors.Join(fmt.Errorf("%s: %s", url, response.Status), err)
	}
	for line := range strings.Lines(string(text)) {
		switch {
		case strings.HasPrefix(line, "railyard_peer_up{"):
			lost++
		case !strings.HasPrefix(line, "#"):
			series++
		}
	}
	return series, lost, nil
}
