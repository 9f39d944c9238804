package inlet

import (
	"railyard/endpoint/session"
	"railyard/internal/base/mem"
	"railyard/wire"
)

// messageMemory approximates what a queued message takes of the heap beyond its cost in the window: envelope, sender and mailbox slot.
const messageMemory = 192

// heapSize estimates the memory of a delivered message. A large one may keep its whole buffer, which can be a reused one of twice the size.
func heapSize(d *session.Delivery) uint64 {
	payload := len(d.Payload)
	if payload > wire.MaxInline && !d.Spent {
		payload = cap(d.Payload)
	}
	return mem.Allocated(payload) + uint64(len(d.Headers)) + session.MessageOverhead + messageMemory
}

// messageStruct is the part of messageMemory that allows for the struct of a small message.
const messageStruct = 96

// growthOf returns what a message that takes decoded bytes has beyond heapSize.
func growthOf(d *session.Delivery, decoded uint64) uint64 {
	return decoded - min(decoded, mem.Allocated(len(d.Payload))+messageStruct)
}
