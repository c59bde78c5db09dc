package swarm

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyARequiredHostnameReplacesThePin(t *testing.T) {
	for constraint, want := range map[string][]any{
		"node.hostname != n3": {"node.hostname != n3", "node.hostname == n1"},
		"node.hostname == n1": {"node.hostname == n1"},
		"node.hostname==n1":   {"node.hostname==n1"},
	} {
		placement := map[string]any{"constraints": []any{constraint}}
		pinToNode(map[string]any{"placement": placement}, "n1")
		require.Equal(t, want, placement["constraints"])
	}
}
