package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestATemporaryStackMatchesAPattern(t *testing.T) {
	for patterns, want := range map[string]string{
		"": "once-x", "shop-* once-*": "once-x", "shop shop-*": "shop-once-x", "*-dev-*": "once-x-dev-0",
		"pr-[1-9]?-*": "pr-10-once-x",
	} {
		got, err := nameWithin(strings.Fields(patterns), "once-x")
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, pattern := range []string{"shop", "shop-?", strings.Repeat("a", 60) + "*"} {
		_, err := nameWithin([]string{pattern}, "once-x")
		require.ErrorContains(t, err, "ask an admin", "it could replace and remove a stack of the team")
	}
}

func TestRunOnceSaysWhyItsStackIsGone(t *testing.T) {
	require.ErrorContains(t, removedEarly("s", time.Minute, time.Hour), "expired after 1m")
	require.ErrorContains(t, removedEarly("s", time.Hour, time.Minute), "an operator removed")
	require.ErrorContains(t, removedEarly("s", 0, time.Minute), "an operator removed")
}
