package membership

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/store"
)

func TestNonvoterWithoutANodeIsLeaving(t *testing.T) {
	engines := listEngines(state.New().View(), []store.Member{{ID: "removed"}}, "leader")
	require.Len(t, engines, 1)
	require.Equal(t, "it is leaving", engines[0].Reason)
}

func TestOnlyALastingDetourIsReported(t *testing.T) {
	var last *announcement
	now := time.Unix(0, 0)
	announce := func(times int, through string) string {
		for range times {
			now = now.Add(announceEvery)
			last = nextAnnouncement(last, &api.AnnounceRequest{Through: through, Leaderless: true}, now)
		}
		return last.lastingDetour()
	}
	require.Empty(t, announce(2, "n3"), "the engine has just started")
	require.Equal(t, "n3", announce(10, "n3"))
	now = now.Add(time.Minute)
	require.Empty(t, announce(1, "n3"), "the engine has restarted")
	require.Empty(t, announce(10, ""))
	require.Empty(t, announce(1, "n3"))
}

// If the leader is slow to accept a connection, an engine that follows it may go on announcing through another one.
func TestAnEngineWithALeaderIsNotCutOff(t *testing.T) {
	var last *announcement
	start := time.Now()
	for second := range 60 {
		now := start.Add(time.Duration(second) * time.Second)
		last = nextAnnouncement(last, &api.AnnounceRequest{Through: "n3"}, now)
	}
	require.Empty(t, last.lastingDetour())
}
