package codec

import "errors"

// Package actors exports and documents these errors.
var (
	ErrNotProtobuf       = errors.New("no serializer for this type (use protobuf, Config.JSONTypes or Config.Serializers)")
	ErrUnknownType       = errors.New("unknown message type (import or register it on the receiving node)")
	ErrBadPayload        = errors.New("cannot decode payload (check that both nodes define the type alike)")
	ErrBadHeaders        = errors.New("malformed message headers")
	ErrNilMessage        = errors.New("message is nil")
	ErrUnknownSerializer = errors.New("unknown serializer (add it to Config.Serializers)")
)

// The errors of a peer's message that is well encoded, and is refused all the same.
var (
	ErrBadMessage = errors.New("message lacks a target, type or subject PID")
	ErrNotAllowed = errors.New("access denied by the receiver's Config.Allow or Config.Authorize")
)
