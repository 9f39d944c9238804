// Package compat checks the promises of docs/compatibility.md against the releases, which it builds from git history, and runs the
// manual's commands and programs as a new user would. It needs git, tar, ip, qemu-io, access to a module proxy, and root or user
// namespaces. The directory api records the names that each release has added.
//
//	go test -C test/compat -v .                   # runs the oldest and the newest release
//	RAILYARD_FULL=1 go test -C test/compat -v .   # runs all of them
package compat
