package durable

import (
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"

	"railyard/actors/topic"
)

// An event is a message to a grain of a further kind, one for each topic and key, whose handler publishes it. So events are stored,
// ordered, limited and repeated like any message.

const (
	publisherPrefix = "topic:"
	eventType       = "event"
	// keyPrefix makes an identity of a topic's key, which may be empty.
	keyPrefix = ":"
)

// Publishes lets the kind's handlers call [Turn.Publish] for a topic. Its events must be protobuf messages, or have a type that a state
// can have.
func (k *Kind[S]) Publishes[E any](to topic.Topic[E]) {
	if !validName(to.Name()) {
		k.note(fmt.Errorf(`the topic %q needs a name of 1 to 64 letters, digits and characters of "_.-"`, to.Name()))
	}
	if _, isProtobuf := any(*new(E)).(proto.Message); !isProtobuf {
		k.note(checkType(reflect.TypeFor[E]()))
	}
	publish := func(t *turn, _, body []byte) (state, reply []byte, err error) {
		event, err := decodeEvent[E](body)
		if err != nil {
			return nil, nil, fmt.Errorf("%w: %w", errUnreadable, err)
		}
		return nil, nil, to.Publish(t.ctx, t.node, t.identity[len(keyPrefix):], event)
	}
	k.publishers[to.Name()] = &definition{name: publisherPrefix + to.Name(), handlers: map[string]handler{eventType: {run: publish}}}
}

// Publish publishes an event after the commit, and after this grain's earlier events for that key. The kind must have declared the topic
// with [Kind.Publishes].
//
// An event is published at least once. If a member crashes, is cut off, loses the store or stops beside a slow subscriber after it has
// published some events, it or another publishes them again, in their order: a subscriber may see 1 2 3 2 3 4. So put a version from the
// state into each event.
func (t *Turn[S]) Publish[E any](to topic.Topic[E], key string, event E) {
	publisher := t.turn.kind.publishers[to.Name()]
	if publisher == nil {
		t.turn.admit(0, fmt.Errorf("%w: the kind %s needs a call of Publishes for the topic %q", ErrConfig, t.turn.kind.name, to.Name()))
		return
	}
	body, err := encodeEvent(event)
	t.turn.send(publisher, keyPrefix+key, content{eventType, body}, errors.Join(err, checkText("a topic", to.Name()+"/"+key, maxIdentity)))
}

func encodeEvent[E any](event E) ([]byte, error) {
	m, isProtobuf := any(event).(proto.Message)
	if !isProtobuf {
		return encodeWithin(&event, maxMessage)
	}
	data, err := proto.Marshal(m)
	if err != nil {
		return nil, err
	}
	return encodeWithin(data, maxMessage)
}

func decodeEvent[E any](body []byte) (event E, err error) {
	m, isProtobuf := any(event).(proto.Message)
	if !isProtobuf {
		err = decode(body, &event)
		return event, err
	}
	var data []byte
	if err := decode(body, &data); err != nil {
		return event, err
	}
	m = m.ProtoReflect().New().Interface()
	return m.(E), proto.Unmarshal(data, m)
}
