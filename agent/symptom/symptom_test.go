package symptom

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/usage"
	"orch/engine/api"
)

// node feeds a Watch with one sample after another.
type node struct {
	Watch
	now                     time.Time
	served, failed, refused uint64
	tasks                   map[string]Task
}

func newNode() *node {
	n := &node{now: time.Unix(1e9, 0)}
	n.sample()
	return n
}

// sample returns the symptoms as "kind count".
func (n *node) sample() string {
	n.now = n.now.Add(Interval)
	traffic := &api.TotalsResponse{Services: []*api.ServiceTraffic{{
		Service: "s/web", Version: "v", Requests: n.served + n.failed, Failures: n.failed, Failed: n.failed,
		Unreached: n.refused,
	}}}
	var all []string
	for _, s := range n.Next(Sample{Tasks: n.tasks, Traffic: traffic}, n.now) {
		all = append(all, fmt.Sprint(s.Kind, " ", s.Count))
	}
	return strings.Join(all, ", ")
}

func TestOneRefusedClientIsASymptomUntilItIsOld(t *testing.T) {
	n := newNode()
	n.failed, n.refused = 1, 1
	for range quietTime/Interval + 1 {
		require.Equal(t, "requests_failing 1", n.sample())
	}
	require.Empty(t, n.sample())
}

func TestANewProxyCountsFromZero(t *testing.T) {
	n := newNode()
	n.served, n.failed = 1000, 100
	n.sample()
	n.served, n.failed = 10, 0
	require.Empty(t, n.sample())
	require.Empty(t, n.sample())
}

func TestKills(t *testing.T) {
	n := newNode()
	set := func(old, young uint64) {
		n.tasks = map[string]Task{
			"s/old.1#1":   {Condition: usage.Condition{Killed: old}},
			"s/young.1#1": {usage.Condition{Refused: young}, n.now},
		}
	}
	set(7, 2)
	require.Equal(t, "out_of_pids 2", n.sample(), "what happened before the agent started doesn't count")
	set(8, 2)
	require.Equal(t, "out_of_memory 1, out_of_pids 2", n.sample())
	set(10, 2)
	for range refreshInterval/Interval - 1 {
		require.Equal(t, "out_of_memory 1, out_of_pids 2", n.sample(), "each update is an entry in the log")
	}
	require.Equal(t, "out_of_memory 3, out_of_pids 2", n.sample())
	n.tasks = nil
	require.Empty(t, n.sample(), "the tasks have ended")
}

func TestAPauseHasToLast(t *testing.T) {
	n := newNode()
	n.tasks = map[string]Task{"s/web.1#1": {usage.Condition{Paused: true}, n.now}}
	require.Empty(t, n.sample())
	require.Equal(t, "task_paused 0", n.sample())
}

func TestASymptomKeepsItsStartWhileItLasts(t *testing.T) {
	var w Watch
	since := func(now int64, listening ...string) int64 {
		closed := OfTask(api.SymptomNotListening, "s/web.1#1")
		closed.Listening = listening
		return w.Next(Sample{Current: []*api.Symptom{closed}}, time.Unix(now, 0))[0].Since.GetSeconds()
	}
	require.EqualValues(t, 100, since(100))
	require.EqualValues(t, 100, since(200))
	require.EqualValues(t, 100, since(300, "127.0.0.1:80"))
	require.Empty(t, w.Next(Sample{}, time.Unix(400, 0)))
	require.EqualValues(t, 500, since(500))
}
