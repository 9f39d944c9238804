// Package operations tests what the manual tells operators: roles, drains, settings, metrics and alerts. It uses the public API, on
// in-memory rails and a virtual clock. The test of the alert rules needs promtool, and the build tag of that name.
package operations
