package operation_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
)

// The steps in the leader's entries are those that the table announces at the start of an operation.
func TestLeaderTakesTheStepsOfTheTable(t *testing.T) {
	starts := map[string][]func(*cluster){
		api.OperationMove:    {(*cluster).move},
		api.OperationBackup:  {(*cluster).stopForBackup},
		api.OperationImport:  {func(c *cluster) { c.start(c.askImport("shop/data", "")) }},
		api.OperationRestore: {func(c *cluster) { c.start(c.askRestore("shop/data", "")) }},
		api.OperationRecover: {
			func(c *cluster) { c.lose("data"); c.start(c.askRecover("")) },
			func(c *cluster) { c.setNode(&api.SetNode{Id: "n1", Status: api.NodeDown}); c.start(c.askRecover("")) },
		},
	}
	for kind := range volumeop.Kinds {
		require.NotEmpty(t, starts[kind], kind)
		for _, start := range starts[kind] {
			c := newCluster(t).withBackups()
			var taken []string
			c.Committed = func(state.View, []state.Delta) error {
				if row := c.row("data"); row.Busy() {
					taken = append(taken, row.Operation.Step)
				}
				return nil
			}
			start(c)
			want := volumeop.StepsOf(c.op(), c.view().Node("n1"))
			c.until("")
			c.expectOutcome(api.OutcomeSucceeded, "")
			require.Equal(t, want, slices.Compact(taken), kind)
			require.Subset(t, slices.Collect(maps.Keys(volumeop.Steps)), want, "each step has its wording")
		}
	}
}
