// Package protoactor holds everything that depends on the version of protoactor-go or on its private fields. The rest of the library
// uses only names that all supported versions share; docs/compatibility.md lists those versions.
//
// Call [Check] before anything else. Every private field is looked up by a finder, so Check covers them all.
//
// Five functions write private fields, each because protoactor has no public way to do its job: [Intercept], [Tap.InterceptSends], [Bind],
// [FailFuture] and [Mailbox.PostAndMove]. The others read them as protoactor does: atomically, under their lock, or because they
// never change.
package protoactor
