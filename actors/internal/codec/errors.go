package codec

import "errors"

// Package actors exports and documents these errors.
var (
	ErrNotProtobuf       = errors.New("actors: no serializer for this type (use protobuf, Config.JSONTypes or Config.Serializers)")
	ErrUnknownType       = errors.New("actors: unknown message type (import or register it on the receiving node)")
	ErrBadPayload        = errors.New("actors: cannot decode payload (check that both nodes define the type alike)")
	ErrBadHeaders        = errors.New("actors: malformed message headers")
	ErrNilMessage        = errors.New("actors: message is nil")
	ErrUnknownSerializer = errors.New("actors: unknown serializer (add it to Config.Serializers)")
)

// The errors of a peer's message that is well encoded, and is refused all the same.
var (
	ErrBadMessage = errors.New("actors: message lacks a target, type or subject PID")
	ErrNotAllowed = errors.New("actors: access denied by the receiver's Config.Allow or Config.Authorize")
)
