package council

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// Bolt has no checksums for its contents, so each log entry and stable value gets one, in a place that v0.4.0 and earlier ignore. What
// those releases have written has none until storage.seal adds it.

// valueMark separates a stable value from its checksum. Earlier releases read only the first 8 bytes of a number. The candidate of the
// last vote matches none for them, so they merely decline to repeat that vote.
const valueMark = "\xffsum"

func checksum(parts ...[]byte) []byte {
	var sum uint32
	for _, p := range parts {
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), p)
	}
	return binary.BigEndian.AppendUint32(nil, sum)
}

func entrySum(e *raft.Log) []byte {
	return checksum(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{byte(e.Type)}, e.Index), e.Term), e.Data)
}

// sealEntry returns a copy of an entry with its checksum.
func sealEntry(e raft.Log) *raft.Log {
	e.Extensions = entrySum(&e)
	return &e
}

// unsealEntry verifies the entry that was read at index, and removes its checksum. It reports whether there was one.
func unsealEntry(index uint64, e *raft.Log) (sealed bool, err error) {
	sum := e.Extensions
	e.Extensions, sealed = nil, len(sum) > 0
	if e.Index != index || sealed && !bytes.Equal(sum, entrySum(e)) || !sealed && !plausible(e) {
		return sealed, errors.New("it is garbled")
	}
	return sealed, nil
}

// plausible reports whether an entry's data fit its type. Raft panics at a type that it does not know.
func plausible(e *raft.Log) bool {
	switch e.Type {
	case raft.LogCommand:
		return json.Valid(e.Data)
	case raft.LogNoop, raft.LogBarrier:
		return len(e.Data) == 0
	default:
		return e.Type == raft.LogConfiguration && len(e.Data) > 0 && isConfiguration(e.Data)
	}
}

// isConfiguration reports whether Raft can decode a configuration. It panics if not.
func isConfiguration(data []byte) (ok bool) {
	defer func() { ok = recover() == nil }()
	raft.DecodeConfiguration(data)
	return true
}

// sealValue returns a stable value followed by its checksum.
func sealValue(key, value []byte) []byte {
	return append(append(bytes.Clone(value), valueMark...), checksum(key, value)...)
}

// unsealValue verifies a stable value, and returns it without its checksum. It reports whether there was one.
func unsealValue(key, stored []byte) (value []byte, sealed bool, err error) {
	value = stored
	if at := len(stored) - len(valueMark) - crc32.Size; at >= 0 &&
		(bytes.HasPrefix(stored[at:], []byte(valueMark)) || bytes.HasSuffix(stored, checksum(key, stored[:at]))) { // either may be damaged
		value, sealed = stored[:at], true
	}
	if sealed && !bytes.Equal(stored, sealValue(key, value)) || string(key) != keyCandidate && len(value) != 8 {
		return nil, sealed, fmt.Errorf("the value of %q is garbled", key)
	}
	return value, sealed, nil
}
