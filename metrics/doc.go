// Package metrics is for applications: it exports a node's Prometheus metrics, which docs/reference/metrics.md lists. The admin server
// already serves them. An application with its own registry uses [Watch] for events and [Collector] for current state:
//
//	m, err := metrics.Watch(node.Events(), prometheus.DefaultRegisterer)
//	defer m.Close()
//	err = prometheus.Register(metrics.Collector(node.Snapshot))
//
// The stages of a failover are suspicion (RailSuspect to RailDown), settling (RailDown to RailRetired), outage (RailDown to
// RailRejoined) and probation (RailRejoined to RailUp). A slow watcher drops events instead of slowing the node.
package metrics
