package main

import "railyard/internal/support/mutation"

func mutants() []mutation.Mutant {
	mutant := func(name, bug string, edits ...mutation.Edit) mutation.Mutant {
		return mutation.Mutant{Name: name, Rule: "streams deliver what was written", Bug: bug, Edits: edits,
			Simulator: "./test/lab/streams", Args: []string{"--streams", "2", "--time", "1s"}}
	}
	return []mutation.Mutant{
		mutant("reuse-after-send", "a byte is overwritten once the socket has taken it, as would be safe after writev", mutation.Edit{
			File: "rail/splice/send_linux.go", Old: "usage.Sent.Add(uint64(sent))",
			New: "«old»\nif «on» && sent > 0 { b[sent-1]++ }",
		}),
		mutant("reuse-after-failure", "the pages of failed puts are reused without being unmapped", mutation.Edit{
			File: "rail/splice/arena_linux.go", Old: "unix.Madvise(memory, unix.MADV_DONTNEED) != nil",
			New: "!(«on») && «old»",
		}),
		mutant("verify-recalled", "the checksum of a recalled chunk is verified", mutation.Edit{
			File: "endpoint/session/checksum.go", Old: "!l.summed || l.dst == nil",
			New: "!l.summed || l.dst == nil && !(«on» && l.kind == wire.KindChunk && l.total == 0)",
		}),
	}
}
