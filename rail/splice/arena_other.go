//go:build !linux

package splice

import "errors"

// arena has no pages on this system.
type arena struct{}

var process arena

func (*arena) find([]byte) *page { return nil }

func (*arena) mapPage(*Usage, bool) (*page, error) { return nil, errors.New("vmsplice needs Linux") }

func (*arena) unmapPage(*page) {}
