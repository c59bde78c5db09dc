package together

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// withHistory deploys a stack whose volume shop/data starts on n2, and its history on n1.
const withHistory = "deploy shop db backup history"

func TestJoiningADatabaseAndItsHistoryIsWarnedOf(t *testing.T) {
	const warning = ` => Warning: volume shop/data and its history shop/log will both be on node n1`
	for name, script := range map[string][]string{
		"move":                {"orch volume move shop/data n1" + warning},
		"move of the history": {"orch volume move shop/log n2 => its history shop/log will both be on node n2"},
		"drain":               {"orch node drain n3", "orch node drain n2 --volumes --wait" + warning},
		"recovery":            {"orch node drain n3", "down n2", "wait 6m", "orch volume recover --from n2" + warning},
	} {
		t.Run(name, func(t *testing.T) { expectAll(t, append([]string{withHistory, "wait 30m"}, script...)) })
	}
}

func TestOperationsThatJoinNothingHaveNoSuchWarning(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.succeed(withHistory, "wait 30m")
		assert.NotContains(t, c.succeed("orch volume move shop/data n3"), "both be")
		c.succeed("orch volume move shop/data n1")
		assert.NotContains(t, c.succeed("orch volume move shop/data n1"), "both be")
		assert.NotContains(t, c.succeed("orch volume restore shop --at 10m"), "both be")
	})
	require.NoError(t, c.fault)
}
