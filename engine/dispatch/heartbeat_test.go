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
