package wire

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// Nodes of the last release send and expect these names and bytes.

func TestNamesOfControlMessages(t *testing.T) {
	for c, want := range map[Control][2]string{
		ControlReport:    {"railyard-$told", "railyard.Told"},
		ControlWindow:    {"railyard-$window", "railyard.Window"},
		ControlDemand:    {"railyard-$demand", "railyard.Window"},
		ControlLeaving:   {"railyard-$leaving", "railyard.Window"},
		ControlDecodeAck: {"railyard-$receipt", "railyard-$receipt"},
		ControlDevices:   {"railyard-$devices", "railyard.wire.Devices"},
	} {
		assert.Equal(t, want, [2]string{string(c), c.Type()})
	}
	for name, want := range map[Notice]string{
		NoticeRefused: "Refused", NoticeCanceled: "Canceled", NoticeForwarded: "Forwarded", NoticeReleased: "Released",
		NoticeUnknown: "ForwardUnknown", NoticeHopLost: "HopLost", NoticeAwaited: "Awaited", NoticeClockQuery: "ClockQuery",
		NoticeClockReading: "ClockReading", NoticePermitWanted: "PermitWanted", NoticePermitGranted: "PermitGranted",
		NoticePermitRecalled: "PermitRecalled", NoticePermitReturned: "PermitReturned", MarkType: "Mark", StreamType: "Stream",
	} {
		assert.Equal(t, "railyard."+want, string(name))
	}
	for name, want := range map[string]string{
		NoticeTarget: "refused", VoidTarget: "void", OverloadedTarget: "overloaded", ListenPrefix: "listen/", StreamPrefix: "stream/",
		SpawnCancel: "cancel", SpawnLinked: "linked:",
	} {
		assert.Equal(t, "railyard-$"+want, name)
	}
}

// checkPayload checks a value's bytes in both directions, and that fewer than the first least of them are malformed.
func checkPayload[T interface{ Encode() []byte }](t *testing.T, value T, bytes string, least int, parse func([]byte) (T, bool)) {
	t.Helper()
	assert.Equal(t, []byte(bytes), value.Encode())
	parsed, ok := parse([]byte(bytes))
	assert.True(t, ok)
	assert.Equal(t, value, parsed)
	for n := range least {
		_, ok := parse([]byte(bytes[:n]))
		assert.False(t, ok, "%d bytes of a %T", n, value)
	}
}

func TestPayloadsOfControlMessages(t *testing.T) {
	checkPayload(t, CreditMark{Size: 300, Notified: 2, Target: "a"}, "\xac\x02\x02a", 3, ParseCreditMark)
	checkPayload(t, WindowChange{Kind: WindowPause, Size: 300, Actor: "a"}, "\x02\xac\x02a", 3, ParseWindowChange)
	checkPayload(t, Demand{Resizes: 2, InUse: 300, Oldest: 4, Least: 5, More: true}, "\x01\x02\xac\x02\x04\x05", 6, ParseDemand)
	checkPayload(t, DecodeAck{Op: 300}, "\xac\x02", 2, ParseDecodeAck)
	checkPayload(t, DecodeAck{Op: 300, Declined: true}, "\xac\x02\x00", 2, ParseDecodeAck)
	checkPayload(t, RefusedMessage{Target: "t", Type: "n", Size: 300, Kind: 3, Reason: "why"}, "\x01t\x01n\xac\x02\x03\x03why", 11,
		ParseRefusedMessage)
	checkPayload(t, Detail{Number: 7, Text: "a", Incarnation: "bc"}, "\x80\x80\x80\x80\x80\x20\x07\x01a\x02bc", 12,
		func(b []byte) (Detail, bool) { return ParseDetail(b), ParseDetail(b) != Detail{} })
	for i, step := range []Step{StepAnnounced, StepConfirmed, StepBlocked, StepLastCall, StepFinishing, StepFinished, StepInSetup, StepSetUp} {
		checkPayload(t, step, string(rune(i+1)), 1, func(b []byte) (Step, bool) { return ParseStep(b), ParseStep(b) != 0 })
	}
	assert.Zero(t, ParseStep([]byte{1, 0}))
	assert.Equal(t, []WindowKind{1, 2, 3, 4, 5, 6, 7, 8, 9}, []WindowKind{WindowResize, WindowPause, WindowResume, WindowControl, WindowStall,
		WindowInquiry, WindowChainLength, WindowMoving, WindowBlocked})
}

func TestADetailIsNoRefusal(t *testing.T) {
	_, ok := ParseRefusedMessage(Detail{Number: 1, Text: "text", Incarnation: "incarnation"}.Encode())
	assert.False(t, ok)
}
