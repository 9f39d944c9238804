package session

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// Half of a flood arrives in the long reads of the reader that delivers, and half in the short ones of a reader that stashes.
func TestAReaderThatOnlyStashesDoesNotHideThatDeliveryLags(t *testing.T) {
	for _, delivering := range []*Generation{nil, new(Generation)} {
		var b reorderBuffer
		for range 100 {
			b.noteRead(&sequence{}, longRead)
			for range 4 {
				b.noteRead(&sequence{owner: delivering}, longRead/4)
			}
		}
		assert.Equal(t, delivering != nil, b.behind())
	}
}
