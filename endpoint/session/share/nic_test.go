package share

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestANICLastsAsLongAsItsConnections(t *testing.T) {
	var h Host
	kept := h.NIC("kept")
	for i := range 2000 {
		h.NIC(strconv.Itoa(i))
	}
	runtime.GC()
	h.NIC("new")
	assert.Less(t, len(h.nics.byAddress), 10)
	assert.Same(t, kept, h.NIC("kept"))
}
