package cli

import (
	"context"
	"io"

	"railyard/cmd/railyard/internal/check"
	"railyard/cmd/railyard/internal/demo"
	"railyard/cmd/railyard/internal/info"
	"railyard/cmd/railyard/internal/perf"
	"railyard/cmd/railyard/internal/rdmacheck"
	"railyard/cmd/railyard/internal/top"
	"railyard/endpoint"
)

// works is what the commands do once a command line is understood. Tests put in others, that start nothing.
type works struct {
	look       func() (info.Report, error)
	check      func(context.Context, check.Options) (endpoint.PathReport, error)
	drain      func(node *top.Node, ctx context.Context, nic string, force bool) error
	undrain    func(node *top.Node, ctx context.Context, nic string) error
	readScript func(path string) (string, error)
	failover   func(context.Context, demo.Options) (demo.Summary, error)
	browse     func(url string)
	demoHalf   func(context.Context, io.Reader, io.Writer) error
	measure    func(context.Context, perf.Options) (perf.Result, error)
	serve      func(context.Context, perf.ServeOptions) error
	rdmaCheck  func(context.Context, rdmacheck.Options, io.Writer) error
	perfHalf   func(ctx context.Context, o perf.SecondOptions, in io.Reader, out io.Writer) error
}

func realWorks() works {
	return works{look: info.Look, readScript: readScript, failover: demo.Run, browse: browse, demoHalf: demo.Serve,
		check: check.Run, measure: perf.Run, serve: perf.Serve, perfHalf: perf.ServeSecond, rdmaCheck: rdmacheck.Run,
		drain: (*top.Node).Drain, undrain: (*top.Node).Undrain}
}
