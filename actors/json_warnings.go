package actors

import (
	"encoding"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"railyard/endpoint"
	"railyard/internal/protoactor/remoting"
)

// maxUnknownJSON is how many unregistered JSON types a node remembers having warned of.
const maxUnknownJSON = 256

// warnOfUnknownJSON explains a message that has no effect unless its actor handles protoactor's generic JSON message. Since an actor may
// do that, the message cannot be refused.
func (n *Node) warnOfUnknownJSON(from *endpoint.Endpoint, message any, sender *actor.PID) {
	name, _, unknown := remoting.AsJSON(message)
	if !unknown {
		return
	}
	if _, warned := n.records.unknownJSON.Get(name); warned {
		return
	}
	n.records.unknownJSON.Put(name, struct{}{})
	line := "a message's type is not in Config.JSONTypes, so its receiver gets a generic JSON message"
	if isFuture(sender.GetId()) {
		line = "a call's type is not in Config.JSONTypes, so its actor gets a generic JSON message"
	}
	n.log.Warn(line, zap.String("type", name), zap.String("peer", from.Address()))
}

// warnOfEmptyJSON names the types in Config.JSONTypes whose values would all arrive as zero.
func (n *Node) warnOfEmptyJSON() {
	for _, name := range slices.Sorted(maps.Keys(n.cfg.JSONTypes)) {
		if hidesAllFields(reflect.TypeOf(n.cfg.JSONTypes[name])) {
			n.log.Warn("a type in Config.JSONTypes has only unexported fields, which JSON does not carry", zap.String("type", name))
		}
	}
}

func hidesAllFields(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch reflect.New(t).Interface().(type) {
	case json.Marshaler, encoding.TextMarshaler, proto.Message:
		return false
	}
	return t.Kind() == reflect.Struct && t.Size() > 0 && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}
