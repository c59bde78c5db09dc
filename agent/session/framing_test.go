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

func TestLargeMessagesAreReadInParts(t *testing.T) {
	message := "\x00\x00\x01\x00\x00" + strings.Repeat("x", 1<<16)
	r := &joined{ReadCloser: io.NopCloser(strings.NewReader(message))}
	n, err := r.Read(make([]byte, len(message)))
	require.NoError(t, err)
	require.Equal(t, maxRead, n)
	require.NoError(t, iotest.TestReader(r, []byte(message[n:])))
}
