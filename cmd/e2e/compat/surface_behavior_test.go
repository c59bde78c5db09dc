package compat

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

// listBehavior lists exit codes, and the columns of tables as a script gets them.
func listBehavior(t *testing.T, s subject, out surface) {
	testneed.Time(t)
	probe := e2e.Command(t, "unshare", "--map-root-user", "--net", "--mount", "ip", "link", "set", "lo", "up")
	testneed.That(t, "unshare, ip and user namespaces", probe.Run())
	facts, err := e2e.Command(t, "sh", "list-behavior.sh", s.binary).Output()
	require.NoError(t, err)
	for line := range strings.Lines(string(facts)) {
		out.add("%s", strings.TrimSpace(line))
	}
}
