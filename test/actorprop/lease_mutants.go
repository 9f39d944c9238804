package main

// leaseMutants undo the rules that make a pool's memory safe to reuse.
var leaseMutants = []mutant{
	{"release-unrevoked", "actors/buffer.go", "if b.failed = b.region.Revoke(); b.failed == nil {", "if b.failed == nil {"},
	{"seal-unrevoked", "actors/buffer.go", "if b.failed = b.region.Revoke(); b.failed != nil {", "if b.failed != nil {"},
	{"lease-uncleared", "actors/pool.go", "if p.clears {", "if false {"},
	{"owner-unwatched", "actors/buffer_lifetime.go", "l.tellOwner(&actor.Watch{Watcher: l.self})", ""},
}

func init() { mutants = append(mutants, leaseMutants...) }
