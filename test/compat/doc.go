// Package compat checks the promises of docs/compatibility.md against the last release, which it builds from git history, and runs the
// manual's commands and programs as a new user would. It needs git, tar, ip, qemu-io, access to a module proxy, and root or user
// namespaces. The directory api records the names of that release.
//
//	go test -C test/compat -v .                   # opens one fixture of each stored format
//	RAILYARD_FULL=1 go test -C test/compat -v .   # opens all of them
package compat
