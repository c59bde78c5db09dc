package compat

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/runtime/runtimetest"
	"orch/cmd/e2e"
)

// listBehavior lists exit codes, and the columns of tables as a script gets them.
func listBehavior(t *testing.T, s subject, out surface) {
	if testing.Short() {
		t.Skip("it starts a cluster")
	}
	probe := e2e.Command(t, "unshare", "--map-root-user", "--net", "--mount", "ip", "link", "set", "lo", "up")
	runtimetest.Need(t, probe.Run() == nil, "unshare, ip and user namespaces")
	facts, err := e2e.Command(t, "sh", "list-behavior.sh", s.binary).Output()
	require.NoError(t, err)
	for line := range strings.Lines(string(facts)) {
		out.add("%s", strings.TrimSpace(line))
	}
}
