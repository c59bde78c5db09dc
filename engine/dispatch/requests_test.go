package dispatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestRequestsFromBeforeANodeCameBackAreLeftOut(t *testing.T) {
	served := &api.TrafficSecond{AgeMs: 1000, Served: 1}
	task := &api.TaskTraffic{Seconds: []*api.TrafficSecond{{AgeMs: 30_000, Failed: 9}, served}}
	dropOlderThan(&api.TrafficCount{Tasks: []*api.TaskTraffic{task}}, 10*time.Second)
	require.Equal(t, []*api.TrafficSecond{served}, task.Seconds)
}
