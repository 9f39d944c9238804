// Package certificates loads a node's TLS files, reloads them when they change, and watches the expiry of its certificates.
//
// Established connections outlive their certificates. Without a warning, an expired one is noticed only when a failover needs it.
package certificates
