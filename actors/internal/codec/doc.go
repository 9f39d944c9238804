// Package codec turns messages and their headers into bytes and back: protobuf, raw bytes, JSON and the application's serializers.
// A bad payload or a serializer's panic is an error for that message only.
//
// Owner: a node owns one Codec, which is safe for concurrent use.
package codec
