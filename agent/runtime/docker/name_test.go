package docker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDockerAcceptsTheNamesOfSurgeTasks(t *testing.T) {
	for _, id := range []string{"shop/web.1+#1", "shop/agent.n1+#2"} {
		require.Regexp(t, `^[a-zA-Z0-9][a-zA-Z0-9_.-]+$`, containerName("c", id))
	}
}
