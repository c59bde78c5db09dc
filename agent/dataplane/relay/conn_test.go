package relay

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestAStreamThatEndsEarlyIsAnError(t *testing.T) {
	for name, stream := range map[string]string{
		"within a piece": "\x00\x00\x00\x05abc",
		"after a piece":  "\x00\x00\x00\x03abc",
	} {
		c := &conn{from: io.NopCloser(strings.NewReader(stream))}
		b := make([]byte, 16)
		if n, err := c.Read(b); string(b[:n]) != "abc" || err != nil {
			t.Errorf("%s: the first read returns %q, %v", name, b[:n], err)
		}
		if n, err := c.Read(b); n != 0 || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: the second read returns %d, %v", name, n, err)
		}
	}
}
