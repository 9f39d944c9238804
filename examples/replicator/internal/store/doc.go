// Package store keeps one copy of a volume on a disk: an image, which is a plain file, a ring log in which every change is durable first,
// and an index with checksums.
//
// A change goes into the log; one goroutine (syncer.go) writes what has come and makes it durable with one fdatasync for all; a second one
// (applier.go) then writes it into the image, without hurry, and makes checkpoints, which let the log's tail advance. A read finds what
// the image does not have yet in the pieces that wait for it (image.go). Files that are memory (a tmpfs) are mapped (memory_linux.go), and
// whoever brings a change writes the log itself: that takes less time than waking somebody. After a crash the log is replayed from its
// tail on (recover.go).
//
//	frame.go   what an entry of the log looks like; super.go where the log begins, twice
//	index.go   for each extent of 64 KiB the newest record in it, and the checksum of each block of 4 KiB
//	table.go   the index in memory, for written extents only
//	zero.go    how trims reach the image; btrfs_linux.go how they do without taking room on btrfs
//	read.go    reads of the image; badblocks.go unreadable and repaired blocks
//	retry.go   what happens after an I/O error
//	edges.go   checksums of partly written blocks
//	loss.go    detects and remembers lost data; migrate.go converts older formats; grow.go extends the volume
//	file.go    the few things that are done with files, so that tests can be a disk that loses power
//
// Owner: whoever called Open closes; the store's goroutines end in Close. Changes (Append, Fill, Save) are taken one at a time, in the
// order in which they were called; reads go beside them.
//
// Invariant: nothing is in the image that is not durable in the log.
//
// Invariant: what is behind the log's tail is durable in the image and in the index before the tail passes it. For a trim, the
// index suffices: it names the blocks that the image has yet to zero.
//
// Invariant: what is recovered is all that was durable, in the order of the log, and perhaps some of what came next; never a later change
// without an earlier one.
//
// Invariant: after a failed write or sync nothing more becomes durable until it has been repeated with success (Config.Watch). Without
// that option the store accepts nothing more (ErrFailed).
//
// Start reading at store.go, then frame.go and applier.go.
package store
