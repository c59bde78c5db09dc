package dispatch

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseSpans(t *testing.T) {
	cutOff := "0 20\n" + strings.Repeat("a 10 20\n", execOutputSize/8)
	counts := map[string]int{"": 0, "a 1 2\nb 3 3\n": 2, "a 1 2\nb 4 3": 1, cutOff: execOutputSize / 8}
	for output, count := range counts {
		spans, err := parseSpans(output)
		require.NoError(t, err)
		require.Len(t, spans, count)
	}
	for _, output := range []string{"a 1", "a 1 2\nno such file", "a -1 2", "a 1 999999999999999999"} {
		_, err := parseSpans(output)
		require.ErrorContains(t, err, "ID FROM TO")
	}
}
