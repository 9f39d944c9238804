//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"railyard/internal/base/mem"
)

func TestPagePadding(t *testing.T) {
	for _, page := range []int{4 << 10, 16 << 10, 64 << 10} {
		memory := make([]byte, 4*page)
		memory = memory[page-int(uint64(mem.Of(memory).Start)%uint64(page)):]
		for _, c := range []struct{ offset, length, pages int }{
			{0, 1, 1}, {0, page, 1}, {0, page + 1, 2}, {1, page, 2}, {page - 1, 1, 1}, {page - 1, 2, 2}, {page - 1, page + 2, 3},
		} {
			assert.EqualValues(t, c.pages*page-c.length, pagePadding(memory[c.offset:][:c.length], page), "%+v of %d", c, page)
		}
	}
}
