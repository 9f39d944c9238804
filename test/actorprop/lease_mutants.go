package main

// leaseMutants undo the rules that make a pool's memory safe to reuse.
var leaseMutants = []mutant{
	{"release-unrevoked", "actors/internal/pool/buffer.go", "if b.failed = b.region.Revoke(); b.failed == nil {", "if b.failed == nil {"},
	{"seal-unrevoked", "actors/internal/pool/buffer.go", "if b.failed = b.region.Revoke(); b.failed != nil {", "if b.failed != nil {"},
	{"lease-uncleared", "actors/internal/pool/pool.go", "if p.clears {", "if false {"},
	{"owner-unwatched", "actors/internal/pool/lifetime.go", "tell(&actor.Watch{Watcher: self})", ""},
}

func init() { mutants = append(mutants, leaseMutants...) }
