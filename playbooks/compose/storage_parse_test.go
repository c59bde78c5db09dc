package compose_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/playbooks/compose"
)

func TestBindOfAVariableWithARelativePath(t *testing.T) {
	got := newDisk(t).run(t, compose.Target{Local: true}, `a: {type: bind, source: "${X:-data}", target: /d}`)
	require.Equal(t, "bind ./data", got.at["a:/d"])
}

// The second use of X makes its param optional, with an empty default.
func TestBindOfAnEmptyParamIsNoted(t *testing.T) {
	got := newDisk(t).run(t, compose.Target{}, `a: {type: bind, source: "${X}", target: /d}, "${X:-/srv}:/e"`)
	require.Equal(t, "volume data", got.at["a:/d"])
	require.Contains(t, got.notes, "${X} lacks a value, so this mounts the volume data")
}
