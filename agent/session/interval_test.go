package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHeartbeatsArriveInGroups(t *testing.T) {
	for _, every := range []time.Duration{time.Second, 10 * time.Second} {
		groups, start := map[int64]int{}, time.Now()
		nodes := 500 * every / time.Second
		for i := range nodes {
			now := start.Add(every * i / nodes)
			pause := untilBeat(now, every)
			require.InEpsilon(t, every, pause, 0.201)
			groups[now.Add(pause).UnixNano()]++
		}
		require.InDelta(t, 85, int(nodes)/len(groups), 25, "heartbeats in a group")
	}
}
