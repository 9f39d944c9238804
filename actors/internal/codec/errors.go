package codec

import "errors"

// Package actors exports and documents these errors.
var (
	ErrNotProtobuf = errors.New("no protobuf message, and no serializer takes it: see Config.JSONTypes and Config.Serializers")
	ErrUnknownType = errors.New("this program knows no such message type: link in the package that registers it, " +
		"or bring both nodes to one version")
	ErrBadPayload        = errors.New("the payload does not decode: bring both nodes to one version of the message")
	ErrBadHeaders        = errors.New("the headers do not decode: the peer speaks another version")
	ErrNilMessage        = errors.New("the message is nil: send a message")
	ErrUnknownSerializer = errors.New("no such serializer: add it to Config.Serializers")
)
