package main

import (
	"bytes"
	"encoding/binary"
	"time"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

// How a writer announces its put, and the memory that the server gives it.
const (
	byNotification, byMessage, byCall = "notified", "message", "call"
	inPool, inAlloc, inRegistered     = "pool", "Alloc", "registered"
)

// kind is a way to upload. The server has an actor for each.
type kind struct{ Announced, Memory string }

func (k kind) String() string { return k.Announced + "-" + k.Memory }

func kinds() (list []kind) {
	for _, announced := range []string{byNotification, byMessage, byCall} {
		for _, memory := range []string{inPool, inAlloc, inRegistered} {
			list = append(list, kind{announced, memory})
		}
	}
	return list
}

// The messages between a writer and the server. Seed identifies an attempt to this program, and determines its bytes.
type (
	reserve struct {
		Seed uint64
		Size int
	}
	reserved struct {
		ID  string
		Ref rma.Ref
	}
	written struct{ ID string }
)

func (r reserve) content() []byte {
	return bytes.Repeat(binary.BigEndian.AppendUint64(nil, r.Seed), r.Size/8)
}

// role is the configuration of a child process.
type role struct {
	Rails []string
	// Server is the address that a writer uploads to. It is empty in the server.
	Server string
	// Linger is how long the server's process lives on after Shutdown.
	Linger time.Duration
}

func (r role) config() actors.Config {
	cfg := actors.Config{Secret: []byte("the same in every release"),
		JSONTypes: map[string]any{"reserve": reserve{}, "reserved": reserved{}, "written": written{}}}
	for _, address := range r.Rails {
		cfg.Rails = append(cfg.Rails, rail.Binding{Kind: "tcp", Address: address})
	}
	return cfg
}

// attempt is one try at an upload. Done is set if its writer has seen no error.
type attempt struct {
	Kind kind
	Seed uint64
	Done bool
}

// use says that the server has read an upload.
type use struct {
	Seed  uint64
	Right bool
}

const (
	// begin has a writer upload in every way at once, until pause. Each way then makes one more upload, and finish waits for those.
	begin  nodeproc.Command[nodeproc.None, nodeproc.None] = "begin"
	pause  nodeproc.Command[nodeproc.None, nodeproc.None] = "pause"
	finish nodeproc.Command[nodeproc.None, []attempt]     = "finish"

	used nodeproc.Event[use] = "used"
)
