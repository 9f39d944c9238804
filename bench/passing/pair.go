package main

import (
	"bytes"
	"context"
	"fmt"

	"railyard/actors"
	"railyard/internal/support/certs"
	"railyard/rail"
	"railyard/rail/shm"
	"railyard/rma"
)

// pair is two nodes with default settings. They run until the process ends.
type pair struct {
	source *actors.Node
	data   []byte
	target rma.Ref
}

func newPair(rails string, devices []string, size int) (*pair, error) {
	authority, err := certs.New("passing")
	if err != nil {
		return nil, err
	}
	p := new(pair)
	for i := range 2 { // the target, then the source
		cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")}}
		switch {
		case rails == "tcp":
		case rails == "one":
			cfg.Rails = cfg.Rails[:1]
		case rails == "tls":
			cfg.TLS, err = authority.Node("127.0.0.1")
		case rails == "shm":
			cfg.Transports = []rail.Kind{shm.New()}
			cfg.Rails[1], err = shm.Binding()
		case rails == "verbs" && len(devices) == 2:
			cfg.Rails, cfg.Secret = []rail.Binding{rail.Verbs(devices[i], 1)}, []byte("bench")
		default:
			err = fmt.Errorf("--rails %q: want tcp, one, tls, shm, or verbs with two devices", rails)
		}
		if err != nil {
			return nil, err
		}
		if p.source, err = actors.Start(actors.NewSystem(), cfg); err != nil {
			return nil, err
		}
		p.data = bytes.Repeat([]byte{1}, size)
		region, err := p.source.Register(p.data, rma.RemoteWrite) // RDMA sends registered memory without a copy
		if err != nil {
			return nil, err
		}
		if i == 0 {
			p.target = p.source.Ref(region)
		}
	}
	return p, p.put(context.Background(), size)
}

func (p *pair) put(ctx context.Context, size int) error {
	return p.source.Put(ctx, p.target, 0, p.data[:size])
}
