package errtext

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestResult(t *testing.T) {
	for text, good := range map[string]bool{
		"call 10.0.0.1:7400/store: the peer has restarted; the request has not run":    true,
		"call a:1/front: the actor answered: call a:1/back: canceled; outcome unknown": true,
		"the peer has restarted (calling 10.0.0.1:7400/store)":                         false,
		"put to 10.0.0.1:7400: connection refused at 10.0.0.1:7400":                    false,
		"put to [::1]:7400: canceled; outcome unknown; outcome unknown":                false,
		"call a:1/store: future: dead letter":                                          false,
	} {
		assert.Equal(t, good, Result(errors.New(text)) == nil, text)
	}
}
