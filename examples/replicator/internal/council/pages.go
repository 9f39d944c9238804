package council

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"slices"
)

// Bolt trusts its file. A wrong count or page number makes it panic, recurse forever or allocate gigabytes, and its own Tx.Check does
// the same. This file therefore checks the structure first, with bounds on every read. It follows version 2 of Bolt's file format.

const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	pageHeader   = 16 // number uint64, kind uint16, count uint16, further pages uint32
	elementSize  = 16 // of the table that follows the header of a branch or leaf
	bucketHeader = 16 // root page uint64, sequence uint64; the root of a small bucket is 0, and its leaf follows
	metaSize     = 64

	branchPage   = 0x01
	leafPage     = 0x02
	freelistPage = 0x10
	longFreelist = 0xFFFF // as the count: the first item is the real one
)

var native = binary.NativeEndian

// Commits write the meta pages 0 and 1 in turn. If one is garbled, Bolt uses the other, which silently undoes the latest vote or entry
// unless that is the newer one. To tell which it is, both get this mark before each commit, behind their content; Bolt then clears it in
// the page that it writes. Earlier releases neither read nor write it.
const superseded = "replaced"

var errGarbled = errors.New("garbled")

// meta is the content of a meta page.
type meta struct {
	pageSize, root, freelist, pages, transaction uint64
	superseded                                   bool
}

func readMeta(file io.ReaderAt, page, pageSize uint64) (meta, error) {
	b := make([]byte, metaSize+len(superseded))
	if _, err := file.ReadAt(b, int64(page*pageSize+pageHeader)); err != nil {
		return meta{}, fmt.Errorf("page %d: %w", page, err)
	}
	m := meta{uint64(native.Uint32(b[8:])), native.Uint64(b[16:]), native.Uint64(b[32:]), native.Uint64(b[40:]), native.Uint64(b[48:]),
		native.Uint64(b[metaSize:]) != 0}
	sum := fnv.New64a()
	_, _ = sum.Write(b[:56])
	if native.Uint32(b) != boltMagic || native.Uint32(b[4:]) != boltVersion || native.Uint64(b[56:]) != sum.Sum64() ||
		m.transaction%2 != page || m.pageSize < uint64(pageHeader+len(b)) {
		return meta{}, fmt.Errorf("page %d is %w", page, errGarbled)
	}
	return m, nil
}

// latestMeta returns the meta page of the latest commit.
func latestMeta(file io.ReaderAt) (meta, error) {
	first, err0 := readMeta(file, 0, 0)
	second, err1 := readMeta(file, 1, cmp.Or(first.pageSize, uint64(os.Getpagesize())))
	switch {
	case err0 == nil && err1 == nil && second.transaction > first.transaction,
		errors.Is(err0, errGarbled) && err1 == nil && !second.superseded:
		return second, nil
	case err0 == nil && (err1 == nil || errors.Is(err1, errGarbled) && !first.superseded):
		return first, nil
	case errors.Is(err0, errGarbled) && err1 != nil: // the second may only have failed to be read
		return meta{}, err1
	}
	return meta{}, cmp.Or(err0, err1)
}

// announceCommit marks both meta pages as superseded. The commit syncs that before it writes its own.
func announceCommit(file io.WriterAt, pageSize uint64) error {
	for page := range uint64(2) {
		if _, err := file.WriteAt([]byte(superseded), int64(page*pageSize+pageHeader+metaSize)); err != nil {
			return err
		}
	}
	return nil
}

// pageWalk visits each page of a database once.
type pageWalk struct {
	file     io.ReaderAt
	pageSize uint64
	seen     []bool
	spare    [][]byte // buffers of pages that have been walked
}

// walkPages verifies that each page of a database is either free or well formed and part of one tree, and calls visit for each key in the
// buckets. With a nil key it announces a bucket. The slices are valid only during the call.
func walkPages(file io.ReaderAt, size int64, visit func(bucket string, key, value []byte)) error {
	m, err := latestMeta(file)
	if err != nil {
		return err
	}
	if m.pages > uint64(size)/m.pageSize {
		return fmt.Errorf("it is truncated to %d of %d bytes", size, m.pages*m.pageSize)
	}
	if m.transaction <= 1 {
		return nil // Bolt has only just created it
	}
	w := &pageWalk{file: file, pageSize: m.pageSize, seen: make([]bool, m.pages)}
	if err := errors.Join(w.claim(0), w.claim(1), w.freelist(m.freelist)); err != nil {
		return err
	}
	top := tree{walk: w, visit: func(key, value []byte, isBucket bool) error {
		if !isBucket {
			return errors.New("a key is outside the buckets")
		}
		name := string(key)
		visit(name, nil, nil)
		return w.bucket(value, func(key, value []byte) { visit(name, key, value) })
	}}
	if err := top.descend(m.root); err != nil {
		return err
	}
	for page, seen := range w.seen {
		if !seen {
			return fmt.Errorf("page %d is neither in use nor free", page)
		}
	}
	return nil
}

func (w *pageWalk) claim(page uint64) error {
	if page >= uint64(len(w.seen)) || w.seen[page] {
		return fmt.Errorf("page %d is beyond the end, or referred to twice", page)
	}
	w.seen[page] = true
	return nil
}

// read claims and returns a page, with the further ones that it extends over.
func (w *pageWalk) read(page uint64) ([]byte, error) {
	if err := w.claim(page); err != nil {
		return nil, err
	}
	var b []byte
	if n := len(w.spare); n > 0 {
		b, w.spare = w.spare[n-1][:w.pageSize], w.spare[:n-1]
	} else {
		b = make([]byte, w.pageSize)
	}
	if _, err := w.file.ReadAt(b, int64(page*w.pageSize)); err != nil {
		return nil, fmt.Errorf("page %d: %w", page, err)
	}
	if native.Uint64(b) != page {
		return nil, fmt.Errorf("page %d is garbled", page)
	}
	for i := range uint64(native.Uint32(b[12:])) {
		further := page + 1 + i
		if err := w.claim(further); err != nil {
			return nil, err
		}
		b = slices.Grow(b, int(w.pageSize))[:(2+i)*w.pageSize]
		if _, err := w.file.ReadAt(b[(1+i)*w.pageSize:], int64(further*w.pageSize)); err != nil {
			return nil, fmt.Errorf("page %d: %w", further, err)
		}
	}
	return b, nil
}

func (w *pageWalk) freelist(page uint64) error {
	b, err := w.read(page)
	if err != nil {
		return err
	}
	count, items := uint64(native.Uint16(b[10:])), b[pageHeader:]
	if count == longFreelist {
		count, items = native.Uint64(items), items[8:]
	}
	if native.Uint16(b[8:]) != freelistPage || count > uint64(len(items)/8) {
		return fmt.Errorf("page %d, the free list, is garbled", page)
	}
	for i := range count {
		if err := w.claim(native.Uint64(items[8*i:])); err != nil {
			return fmt.Errorf("the free list: %w", err)
		}
	}
	return nil
}

// bucket walks the bucket that a value of the top-level tree describes.
func (w *pageWalk) bucket(value []byte, visit func(key, value []byte)) error {
	t := tree{walk: w, visit: func(key, value []byte, isBucket bool) error {
		if isBucket {
			return errors.New("a bucket is nested")
		}
		visit(key, value)
		return nil
	}}
	switch {
	case len(value) == bucketHeader:
		return t.descend(native.Uint64(value))
	case len(value) < bucketHeader+pageHeader || native.Uint64(value) != 0 || native.Uint16(value[bucketHeader+8:]) != leafPage:
		return errors.New("a bucket is garbled")
	}
	rest, err := t.elements(value[bucketHeader:])
	if err == nil && rest > 0 {
		return errors.New("a bucket has lost keys")
	}
	return err
}

// tree walks one B+tree in the order of its keys.
type tree struct {
	walk  *pageWalk
	visit func(key, value []byte, isBucket bool) error
	last  []byte // the latest key of a leaf
	floor []byte // the latest key of a branch
}

func (t *tree) descend(page uint64) error {
	b, err := t.walk.read(page)
	if err != nil {
		return err
	}
	if kind := native.Uint16(b[8:]); kind != branchPage && kind != leafPage || native.Uint16(b[10:]) == 0 {
		return fmt.Errorf("page %d is garbled", page)
	}
	if _, err := t.elements(b); err != nil {
		return fmt.Errorf("page %d: %w", page, err)
	}
	t.walk.spare = append(t.walk.spare, b)
	return nil
}

// elements walks a branch or leaf, and returns how many bytes follow its content. Bolt packs keys and values right behind the table of
// elements, so a wrong count, position or size shows as a gap.
func (t *tree) elements(b []byte) (rest int, err error) {
	leaf, size := native.Uint16(b[8:]) == leafPage, uint64(len(b))
	table := pageHeader + elementSize*uint64(native.Uint16(b[10:]))
	if table > size {
		return 0, errors.New("it counts too many keys")
	}
	next := table
	for at := uint64(pageHeader); at < table; at += elementSize {
		field := func(i uint64) uint64 { return uint64(native.Uint32(b[at+4*i:])) }
		flags, position, keySize, valueSize := uint64(0), field(0), field(1), uint64(0)
		if leaf {
			flags, position, keySize, valueSize = field(0), field(1), field(2), field(3)
		}
		if flags > 1 || at+position != next || next+keySize+valueSize > size {
			return 0, errors.New("its table of keys is garbled")
		}
		key, value := b[next:][:keySize], b[next+keySize:][:valueSize]
		next += keySize + valueSize
		switch {
		case bytes.Compare(key, t.last) <= 0 || bytes.Compare(key, t.floor) < 0:
			err = errors.New("its keys are out of order")
		case leaf:
			t.last = append(t.last[:0], key...)
			err = t.visit(key, value, flags == 1)
		default:
			t.floor = append(t.floor[:0], key...)
			err = t.descend(native.Uint64(b[at+8:]))
		}
		if err != nil {
			return 0, err
		}
	}
	return int(size - next), nil
}
