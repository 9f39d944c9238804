// Package stated tells a node's settings which flags the command line has given, because a protection that is on by default is only turned
// off by an explicit false.
//
// Owner: it has no state.
package stated

// Settings is a *node.Config.
type Settings interface{ Load(path string) error }

// Flag records that a flag was given. Package node sets it when it is initialized, since any exported way there would be public.
var Flag func(settings Settings, name string)
