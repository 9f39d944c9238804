package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"go.uber.org/zap"
)

// catchHangups keeps SIGHUP from ending the process, for good: tools that renew certificates or rotate logs send it at any time.
func catchHangups() <-chan os.Signal {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	return hangups
}

// logHangups tells whoever sends SIGHUP what to expect, until ctx ends.
func logHangups(ctx context.Context, hangups <-chan os.Signal, log *zap.Logger) {
	for {
		select {
		case <-hangups:
			log.Info("SIGHUP has no effect: TLS files are reloaded when they change, and other settings need a restart")
		case <-ctx.Done():
			return
		}
	}
}
