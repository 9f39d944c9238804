package store

import (
	"errors"
	"syscall"
)

// btrfsFile is a file on btrfs. To zero a range, btrfs allocates all of it anew, and keeps each old extent for as long as any part of it is
// in use. A trim could thus take as much room again as the image has. Making a hole takes none.
type btrfsFile struct{ file }

// Zero makes holes of the data in a range. It spares what was only allocated, because a first write there needs no further room.
func (f btrfsFile) Zero(offset, length int64) error {
	end := offset + length
	from, err := f.dataBefore(offset, end)
	if err != nil || from == end {
		return err
	}
	// The search for a hole visits every extent on its way, and blocks reads meanwhile. A hole in the last block keeps it within the range.
	last := max(from, (end-1)&^(Block-1))
	if err := f.punch(last, end); err != nil {
		return err
	}
	for from < last {
		to, err := f.Seek(from, seekHole)
		if err != nil {
			return err
		}
		to = min(max(to, from+1), last)
		if err := f.punch(from, to); err != nil || to == last {
			return err
		}
		from, err = f.dataBefore(to, last)
		if err != nil {
			return err
		}
	}
	return nil
}

// dataBefore returns the offset of the first data in a range, or its end if it has none.
func (f btrfsFile) dataBefore(offset, end int64) (int64, error) {
	at, err := f.Seek(offset, seekData)
	if errors.Is(err, syscall.ENXIO) {
		return end, nil
	}
	return min(at, end), err
}

func (f btrfsFile) punch(from, to int64) error { return f.zeroBy(punchHole, from, to-from) }
