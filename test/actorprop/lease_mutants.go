package main

// leaseMutants undo the rules that make a pool's memory safe to reuse.
var leaseMutants = []mutant{
	{"release-unrevoked", "actors/internal/pool/buffer.go", "b.restrict(0), b.region.Revoke()", "b.restrict(0)"},
	{"seal-unrevoked", "actors/internal/pool/buffer.go", "b.restrict(rma.RemoteRead), b.region.Revoke()", "b.restrict(rma.RemoteRead)"},
	{"lease-uncleared", "actors/internal/pool/pool.go", "if p.clears {", "if false {"},
	{"owner-unwatched", "actors/internal/pool/lifetime.go", "tell(&actor.Watch{Watcher: self})", ""},
}

func init() { mutants = append(mutants, leaseMutants...) }
