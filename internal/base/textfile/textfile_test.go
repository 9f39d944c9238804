package textfile

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDecode(t *testing.T) {
	for in, want := range map[string]string{
		"": "", "a": "a", "\xef\xbb\xbfab": "ab", "\xff\xfea\x00b\x00": "ab", "\xfe\xff\x00a\x00b": "ab", "\x80\xff\x00": "\x80\xff\x00",
	} {
		assert.Equal(t, want, Decode([]byte(in)))
	}
}
