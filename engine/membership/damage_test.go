package membership

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The leader names an engine's damage from its first report until it votes again, with one event at each end.
func TestDamageLastsUntilTheEngineVotes(t *testing.T) {
	var d damages
	now := time.Now()
	require.True(t, d.report("b", "corrupt", now))
	require.False(t, d.report("b", "corrupt", now.Add(time.Second)))
	require.Equal(t, "corrupt", d.ofVoter("b", now.Add(time.Second)))
	require.Empty(t, d.ofVoter("b", now.Add(time.Minute)), "a voter that stopped reporting is just unreachable")

	d.noteExpelled("b")
	require.Equal(t, "corrupt", d.ofNonvoter("b", now.Add(time.Hour)))
	require.False(t, d.completeRejoin("b"))
	d.noteRunning("b")
	require.Equal(t, "corrupt", d.ofNonvoter("b", now))
	require.Empty(t, d.ofVoter("b", now))
	require.True(t, d.completeRejoin("b"))
	require.False(t, d.completeRejoin("b"))
	require.Empty(t, d.ofNonvoter("b", now))
	require.True(t, d.report("b", "corrupt", now), "it is damaged again")
}
