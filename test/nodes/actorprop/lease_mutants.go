package main

// leaseMutants undo the rules that make a pool's memory safe to reuse.
var leaseMutants = []mutant{
	{"release-unrevoked", "actors/internal/pool/buffer.go", "b.failed = errors.Join(b.restrict(0), b.region.Revoke())",
		"if «on» { b.failed = b.restrict(0) } else { «old» }"},
	{"seal-unrevoked", "actors/internal/pool/buffer.go", "b.failed = errors.Join(b.restrict(rma.RemoteRead), b.region.Revoke())",
		"if «on» { b.failed = b.restrict(rma.RemoteRead) } else { «old» }"},
	{"lease-uncleared", "actors/internal/pool/pool.go", "if p.clears {", "if p.clears && !«on» {"},
	{"owner-unwatched", "actors/internal/pool/lifetime.go", "tell(&actor.Watch{Watcher: self})", skipped},
}

func init() { mutants = append(mutants, leaseMutants...) }
