package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimesWithZones(t *testing.T) {
	local := time.FixedZone("CET", 3600)
	want := time.Date(2026, 3, 2, 14, 20, 41, 0, time.UTC)
	for _, clock := range []string{
		"15:20:41", "15:20:41 CET", "14:20:41 UTC", "14:20:41Z", "14:20:41.000000+00", "17:20:41 +03", "09:20:41-05:00",
		"20:05:41 +0545",
	} {
		got, ok := parseWithZone(time.DateTime, "2026-03-02 "+clock, local)
		require.True(t, ok, clock)
		require.Equal(t, want, got.UTC(), clock)
	}
	_, ok := parseWithZone(time.DateTime, "2026-03-02 14:20:41 PST", local)
	require.False(t, ok, "the offset of another zone's name is unknown")
	require.Error(t, new(Moment).Set("2026-03-02-14:00"))
}
