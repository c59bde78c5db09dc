package dispatch

import (
	"testing"
	"time"

	"orch/engine/api"

	"github.com/stretchr/testify/require"
)

func TestGraceOfANewLeader(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		wasListening  bool
		before, after int
		extended      bool
	}{
		"it replays its log":       {false, 3, 3, true},
		"many are still arriving":  {true, 900, 800, true},
		"a rack is lost":           {true, 40, 40, false},
		"a small cluster connects": {true, 3, 1, false},
	} {
		require.Equal(t, c.extended, grace{missing: c.before}.next(now, c.wasListening, c.after).end.Equal(now), name)
	}
}

func TestNextCheck(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		status       string
		connected    bool
		silent, want time.Duration
	}{
		"just heard":        {api.NodeUp, true, 0, 1000 * ms},
		"soon suspect":      {api.NodeUp, true, 1200 * ms, 300 * ms},
		"suspect":           {api.NodeUp, true, 2000 * ms, 100 * ms},
		"without a session": {api.NodeUp, false, 0, 100 * ms},
		"down":              {api.NodeDown, false, time.Hour, 1000 * ms},
		"back":              {api.NodeDown, true, 0, 100 * ms},
	} {
		now := time.Now()
		heard := []contact{{last: now.Add(-c.silent), interval: time.Second, connected: c.connected}}
		if got := nextCheck([]*api.Node{{Status: c.status}}, heard, time.Second, now); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// A check that is moved to a tick never delays the one that finds a node silent.
func TestShareWakeUp(t *testing.T) {
	const ms = time.Millisecond
	tick := time.Unix(1000, 0)
	require.Equal(t, 600*ms, shareWakeUp(700*ms, time.Second, tick))
	require.Equal(t, 100*ms, shareWakeUp(100*ms, time.Second, tick))
	for offset := time.Duration(0); offset < 200*ms; offset += 10 * ms {
		for pause := 100 * ms; pause <= time.Second; pause += 10 * ms {
			now := tick.Add(offset)
			shared := shareWakeUp(pause, time.Second, now)
			if shared == pause {
				continue
			}
			require.Zero(t, (offset+shared)%(200*ms), "it ends at a tick")
			require.GreaterOrEqual(t, shared, 100*ms, "checks keep their distance")
			require.GreaterOrEqual(t, pause-shared, 100*ms, "the next check can be on time")
		}
	}
}

func TestGraceOfThePredecessor(t *testing.T) {
	const ms = time.Millisecond
	g := grace{end: time.Now()}
	counted := map[time.Duration]time.Duration{-ms: 0, 20 * ms: 20 * ms, 1500 * ms: 1000 * ms, time.Hour: 0}
	for gap, want := range counted {
		if got := g.end.Sub(g.forPredecessor(g.end.Add(-gap), time.Second)); got != want {
			t.Errorf("of %s without a leader, %s count, want %s", gap, got, want)
		}
	}
}
