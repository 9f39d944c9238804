package main

import (
	"context"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// site is a lab with a server on host B, and its clients on host A.
type site struct {
	*lab.Lab
	server  *nodeproc.Process
	clients []*nodeproc.Process
}

func newSite(options lab.Options, clients int, config nodeConfig) *site {
	s := &site{Lab: must(lab.New(options))}
	config.NICs, config.Connections = s.Rails(), max(config.Connections, 1)
	start := func(side lab.Side) *nodeproc.Process {
		config.Server = side == lab.B
		return must(nodeproc.Start(context.Background(), config, nodeproc.Options{Within: s.Within(side)}))
	}
	s.server = start(lab.B)
	for range clients {
		s.clients = append(s.clients, start(lab.A))
	}
	return s
}

func (s *site) close() {
	for _, p := range s.clients {
		p.Kill()
	}
	s.server.Kill()
	try(s.Close())
}

func call[In, Out any](p *nodeproc.Process, c nodeproc.Command[In, Out], argument In) Out {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return must(c.Call(ctx, p, argument))
}

// load starts every client's load, and lets it settle. With plain, the first client also makes requests on a TCP connection.
func (s *site) load(plain bool, settle time.Duration) {
	for i, p := range s.clients {
		call(p, loadCommand, plain && i == 0)
	}
	time.Sleep(settle)
	s.figures()
}

// figures returns those of each client since the previous call.
func (s *site) figures() (all []figures) {
	for _, p := range s.clients {
		all = append(all, call(p, figuresCommand, nodeproc.None{}))
	}
	return all
}
