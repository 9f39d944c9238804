// Package compat checks the promises of docs/compatibility.md against every release, which it builds from git history, and runs the
// manual's commands and programs as a new user would. It needs git, tar, qemu-io and access to a module proxy.
//
//	go test -C test/compat -v .
package compat
