package ledger

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/internal/traffic"
)

func TestOnlyServicesWithFailingClientsAreTroubled(t *testing.T) {
	now := time.Unix(1e9, 0)
	for outcome, want := range map[Outcome]int{Served: 0, Refused: 0, Withdrawn: 0, Failed: 2, Abandoned: 2, open: 2} {
		var l Ledger
		for task, result := range map[Task]Outcome{
			{"s/web", "v2", "a"}: outcome, {"s/web", "v1", "b"}: Served, {"s/other", "v1", "c"}: Served,
		} {
			entry := l.Begin(task, now)
			entry.Set(result, "", now)
		}
		require.Len(t, l.Troubled(now.Add(time.Minute)), want, outcome)
		require.Equal(t, outcome == open, len(l.Troubled(now.Add(2*traffic.QuietTime))) > 0, outcome)
	}
}

func TestTroubledIsBounded(t *testing.T) {
	const tasks = 200
	var l Ledger
	now := time.Unix(1e9, 0)
	for range maxSeconds {
		now = now.Add(time.Second)
		for i := range tasks {
			l.Begin(Task{Service: fmt.Sprint(i / 2), ID: fmt.Sprint(i)}, now)
		}
	}
	all := l.Troubled(now)
	require.Len(t, all, tasks)
	seconds := 0
	for _, task := range all {
		seconds += len(task.Seconds)
	}
	require.LessOrEqual(t, seconds, maxTroubledSeconds+tasks)
}
