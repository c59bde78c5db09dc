package session

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestPrefixAndContentAreReadTogether(t *testing.T) {
	messages := []string{"\x00\x00\x00\x00\x02hi", "\x00\x00\x00\x00\x00", "\x01\x00\x00\x00\x05three"}
	body := func() io.Reader {
		var writes []io.Reader
		for _, m := range messages {
			writes = append(writes, strings.NewReader(m[:prefixSize]), strings.NewReader(m[prefixSize:]))
		}
		return &joined{ReadCloser: io.NopCloser(io.MultiReader(writes...))}
	}
	r, p := body(), make([]byte, 100)
	for _, m := range messages {
		n, err := r.Read(p)
		require.NoError(t, err)
		require.Equal(t, m, string(p[:n]))
	}
	require.NoError(t, iotest.TestReader(body(), []byte(strings.Join(messages, ""))))
}
