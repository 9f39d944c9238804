package main

import (
	"crypto/sha256"
	"errors"
	"io"
	"os"

	"railyard/rma"
)

const segmentSize = 4 << 20

// digest identifies a file by its contents, so a request cannot reach the wrong upload, whoever has restarted.
type digest [sha256.Size]byte

// A replica answers each of the three requests with progress. Any of them may safely run twice.
type (
	status  struct{ File digest }
	segment struct {
		File   digest
		Offset int64
		Data   rma.Ref
	}
	commit   struct{ File digest }
	progress struct {
		Bytes     int64
		Committed bool
	}
)

var (
	errChecksum = errors.New("the copy had a wrong checksum, and was removed (run again, unless the file is still changing)")
	errStorage  = errors.New("the replica cannot store the file")
	errSource   = errors.New("cannot read")
)

func digestOf(file *os.File) (sum digest, size int64, err error) {
	hash := sha256.New()
	size, err = io.Copy(hash, file)
	return digest(hash.Sum(nil)), size, err
}
