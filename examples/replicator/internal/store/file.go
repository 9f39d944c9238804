package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// File is what is needed of a file.
type File interface {
	io.ReaderAt
	io.WriterAt
	// Zero makes a range read as zeroes, and keeps its space if the file system overwrites in place.
	Zero(offset, length int64) error
	// Sync makes everything that was written before durable.
	Sync() error
	Close() error
}

// Memory is a File that may be memory (a tmpfs): if so, a write is a copy, and takes less time than waking somebody for it.
type Memory interface {
	File
	IsMemory() bool
}

// Early is a File that begins to bring a range to the disk when it is told to, so that the next Sync finds little to do. It is advice.
type Early interface {
	File
	Begin(offset, length int64)
}

// Disk is where files are.
type Disk interface {
	// Open opens a file, or makes one of this size that is all zero, durable as a name, and whose space is its own. A file of another
	// size is an error.
	Open(name string, size int64) (f File, made bool, err error)
}

// sizer is a Disk that reports the size of a file, or -1 if it is missing.
type sizer interface {
	size(name string) (int64, error)
}

// sparse is a File that reports the first range from an offset on that may hold data. From is math.MaxInt64 if there is none.
type sparse interface {
	nextData(offset int64) (from, to int64)
}

// byteRange is a part of a file.
type byteRange struct{ from, to int64 }

// dataRanges returns the parts of a file's first size bytes that may hold data, widened to multiples of unit. It collects them before the
// caller reads any: cached pages count as data, so alternating between the two would follow the kernel's readahead through the whole file.
func dataRanges(f File, size, unit int64) (list []byteRange) {
	holes, ok := f.(sparse)
	if !ok {
		return []byteRange{{0, size}}
	}
	for at := int64(0); at < size; {
		from, to := holes.nextData(at)
		if from >= size {
			break
		}
		at = min((min(to, size)+unit-1)/unit*unit, size)
		list = append(list, byteRange{from / unit * unit, at})
	}
	return list
}

// resizer is a File whose size can be changed, durably and with its space allocated.
type resizer interface{ resize(size int64) error }

func resize(f File, size int64) error {
	if r, ok := f.(resizer); ok {
		return r.resize(size)
	}
	return fmt.Errorf("store: resizing a file of this Disk: %w", errors.ErrUnsupported)
}

// Dir is a directory as a Disk.
type Dir string

func (d Dir) size(name string) (int64, error) {
	info, err := os.Stat(filepath.Join(string(d), name))
	if errors.Is(err, os.ErrNotExist) {
		return -1, nil
	}
	if err != nil {
		return 0, fmt.Errorf("store: %w", err)
	}
	return info.Size(), nil
}

// Open is Disk's.
func (d Dir) Open(name string, size int64) (File, bool, error) {
	path := filepath.Join(string(d), name)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		made, err := d.create(path, size)
		return made, true, err
	}
	if err != nil {
		return nil, false, fmt.Errorf("store: %s cannot be opened: %w", path, err)
	}
	info, err := f.Stat()
	if err == nil && info.Size() != size {
		err = fmt.Errorf("store: %s has %d bytes, not %d: %w", path, info.Size(), size, ErrMismatch)
	}
	var there File
	if err == nil {
		there, err = asFile(f, size)
	}
	if err != nil {
		_ = f.Close()
		return nil, false, err
	}
	return there, false, nil
}

// create makes a file under another name first, so that one of the right name has all its space.
func (d Dir) create(path string, size int64) (File, error) {
	f, err := os.OpenFile(path+".new", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("store: cannot create %s: %w", path, err)
	}
	err = file{f}.allocate(0, size)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err == nil {
		err = d.sync()
	}
	var made File
	if err == nil {
		made, err = asFile(f, size)
	}
	if err != nil {
		_ = f.Close()
		_ = os.Remove(path + ".new")
		return nil, fmt.Errorf("store: cannot allocate %d bytes for %s: %w", size, path, err)
	}
	return made, nil
}

func (d Dir) sync() error {
	dir, err := os.Open(string(d))
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}

// file is a file on a disk.
type file struct{ *os.File }

var _ Early = file{}

// resizeStep is how much one call allocates or frees. The file is locked meanwhile, so writes get their turn between two calls.
const resizeStep = 256 << 20

func (f file) resize(size int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if size > info.Size() {
		err = f.allocate(info.Size(), size-info.Size())
	}
	for at := info.Size(); at > size && err == nil; at -= resizeStep {
		err = f.Truncate(max(size, at-resizeStep))
	}
	if err != nil {
		return fmt.Errorf("resizing %s: %w", f.Name(), err)
	}
	return f.File.Sync()
}

// fill writes zeroes.
func (f file) fill(offset, length int64) error {
	zeroes := make([]byte, min(length, 1<<20))
	for length > 0 {
		n, err := f.WriteAt(zeroes[:min(length, int64(len(zeroes)))], offset)
		if err != nil {
			return err
		}
		f.Begin(offset, int64(n))
		offset, length = offset+int64(n), length-int64(n)
	}
	return nil
}
