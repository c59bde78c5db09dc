package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestOldClusterIsToldToUpgrade(t *testing.T) {
	for _, refusal := range []string{
		`compose.star:3:41: config has no parameter "writable"`, "x.star:1:5: undefined: backup",
		`x.star:1:9: constraint "node.name == a": "node.name" is not one of node.id, node.hostname`,
	} {
		require.Regexp(t, "^orch: the cluster .* run `orch upgrade HOSTS`\n", withUpgradeAdvice(refusal, 10))
		require.Equal(t, refusal, withUpgradeAdvice(refusal, api.CommandSet))
	}
	require.Regexp(t, "^no node has Docker\n.*orch upgrade", withUpgradeAdvice("no node has Docker", 10))
	require.Equal(t, "run `orch upgrade`", withUpgradeAdvice("run `orch upgrade`", 10))
}
