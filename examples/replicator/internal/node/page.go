package node

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"railyard/admin"
)

//go:embed panel.js
var panelScript []byte

// show puts the volume on the page of the node's rails, where one is wanted.
func (n *Node) show() (err error) {
	if n.cfg.Admin == "" {
		return nil
	}
	cfg := admin.Config{Address: n.cfg.Admin, Look: n.node.Snapshot, Events: n.node.Events(), Collectors: []prometheus.Collector{volume{n}},
		Panels: []admin.Panel{{Name: "volume", Script: panelScript, State: func() any { return n.Status() }, Act: n.act}}, Drainer: n.node}
	if n.cfg.LogLevel != nil {
		cfg.LogLevel = n.cfg.LogLevel
	}
	n.page, err = admin.Start(cfg)
	if err != nil {
		return fmt.Errorf("%w: admin: %w", ErrConfig, err)
	}
	return nil
}

// act carries out what somebody has pressed.
func (n *Node) act(_ context.Context, command string) error {
	if command != "verify" {
		return fmt.Errorf("unknown command %q; available: verify", command)
	}
	n.startVerify()
	return nil
}
