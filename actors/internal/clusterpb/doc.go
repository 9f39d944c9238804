// Package clusterpb has the messages of packages membership and grain. docs/internals/cluster.md describes the protocol.
//
// Owner: it has no state.
package clusterpb

//go:generate go build -o ../../../bin/protoc-gen-go google.golang.org/protobuf/cmd/protoc-gen-go
//go:generate protoc -I../../.. --plugin=protoc-gen-go=../../../bin/protoc-gen-go --go_out=../../.. --go_opt=module=railyard actors/internal/clusterpb/cluster.proto actors/internal/clusterpb/topic.proto
