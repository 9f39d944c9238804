// Package admin is not for applications, and may change in any release: it serves a node's dashboard, state and metrics over HTTP.
// Applications set actors.Config.Admin. The project's programs call [Start] to add a [Panel] or their own metrics.
//
//	GET  /               the dashboard, which loads nothing from other hosts
//	GET  /api/state      a snapshot.Node as JSON
//	GET  /api/stream     the same as server-sent events, up to twice a second
//	GET  /metrics        Prometheus metrics
//	GET  /ready          200, or 503 with a reason; only for a node's own server, and without a token
//	GET  /log            the log level; PUT with level=debug sets it
//	POST /panel/NAME     a one-line command for a panel
//	POST /api/drain      drains the NIC in the form value nic; /api/undrain puts it back
//	POST /api/drop       drops the failing durable message or reminder in the form value id
//	POST /login          exchanges the token for a pass, which the page keeps for its tab
//
// The reasons of /ready are "starting", "join failed", "no quorum", "a member has not answered", "the store is unusable" and
// "shutting down".
//
// Without a token the server listens only on loopback, and checks the Host header to prevent DNS rebinding. All users of the host
// may then read, but only root and the process's own user may POST or PUT, and only on Linux. With a token it may
// listen anywhere, and requires it as a bearer token, or the pass in the header Railyard-Pass, for all but the page's own files and the
// panels' scripts. Cross-site writes are rejected. The server is plain HTTP, so use a TLS proxy or an SSH tunnel on untrusted networks.
//
// Snapshots are taken only on demand, are shared by all viewers, and use at most 1 % of a core. A slow viewer skips snapshots.
// Viewers, connections and request sizes are limited.
package admin
