package certificates

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"railyard/internal/base/textfile"
)

// file is what has been read from a path. The zero value stands for nothing.
type file struct {
	info fs.FileInfo
	text []byte
}

func (f file) sameText(other file) bool { return bytes.Equal(f.text, other.text) }

// reread returns what the path holds now. A pipe is read only once, at the start, because opening it again would wait for a writer.
func (f file) reread(path string) (file, error) {
	first := f.info == nil
	if !first && !f.info.Mode().IsRegular() {
		return f, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return file{}, err
	}
	if !first && !info.Mode().IsRegular() {
		return file{}, fmt.Errorf("%s is no longer a regular file", path)
	}
	text, err := textfile.Read(path)
	if !first && errors.Is(err, fs.ErrPermission) && f.looksLike(info) { // the process may have dropped its privileges
		return f, nil
	}
	return file{info, text}, err
}

func (f file) looksLike(info fs.FileInfo) bool {
	return os.SameFile(f.info, info) && f.info.Size() == info.Size() && f.info.ModTime().Equal(info.ModTime())
}
