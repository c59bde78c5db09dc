package problem

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestWhatAnAcknowledgedNodeCausesStaysGrouped(t *testing.T) {
	ev := withDeadNode(t, nil)
	ev.Volumes[0].Slots = []string{"shop/db.1"}
	for _, client := range ev.Stacks[0].Services[1:] {
		client.Health.Cause = &api.VerdictCause{Code: api.CauseDependency, Dependency: "shop/db", Node: "c"}
	}
	rows, remaining := Acknowledge(ev.Examine(), CodeNodeDown, "c")
	require.Equal(t, []string{"service shop/db"}, abouts(remaining))

	ev.Acknowledgements = rows
	counting, _ := SplitAcknowledged(ev.Examine())
	require.Equal(t, []string{"service shop/db"}, abouts(counting))
	require.Equal(t, []string{"volume shop/data", "service shop/log", "service shop/web", "backup of shop/data"},
		abouts(counting[0].Consequences))

	rows, _ = Acknowledge(ev.Examine(), CodeServiceUnready, "shop/db")
	ev.Acknowledgements = append(ev.Acknowledgements, rows...)
	counting, _ = SplitAcknowledged(ev.Examine())
	require.Empty(t, counting)
}
