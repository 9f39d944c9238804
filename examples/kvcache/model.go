package main

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rma"
)

// The stand-in for a model.
const (
	blockSize   = 32 << 10
	maxBlocks   = 24                   // of one prompt
	prefillTime = time.Millisecond     // for each block
	decodeTime  = 2 * time.Millisecond // for each block
)

// prompt is what a client asks a decode worker. The reply is an answer.
type prompt struct {
	Seed   uint64 // it stands for the text
	Blocks int    // the size of its cache
}

// answer has the checksum of the cache from which it was generated.
type answer struct{ Checksum uint32 }

// prefill asks a prefill worker to put a prompt's cache into Blocks, and to notify Decoder with filled. The reply is nil.
type prefill struct {
	Prompt  prompt
	Blocks  rma.Ref
	Decoder *actor.PID
	ID      uint64
}

// filled means that every byte for the prefill with this ID has arrived.
type filled struct{ ID uint64 }

var messageTypes = map[string]any{"prompt": prompt{}, "answer": answer{}, "prefill": prefill{}, "filled": filled{}}

var (
	errBusy   = errors.New("the cache is full")
	errLength = errors.New("the prompt is empty or too long")
)

func (p prompt) valid() bool { return p.Blocks > 0 && p.Blocks <= maxBlocks }

// block computes one block of the prompt's cache.
func (p prompt) block(index int) []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], p.Seed)
	binary.LittleEndian.PutUint64(seed[8:], uint64(index))
	data := make([]byte, blockSize)
	_, _ = rand.NewChaCha8(seed).Read(data) // it never fails
	return data
}
