package problem

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestALimitOfAHostIsANoteUntilItIsReached(t *testing.T) {
	ev := healthy()
	limit := &api.Limit{Resource: api.LimitConnections, Max: 65536}
	ev.Nodes[0].Facts.Limits = []*api.Limit{limit}
	all := ev.Examine()
	require.Len(t, all, 1)
	require.Equal(t, CodeLimitNear, all[0].Code)
	require.Equal(t, Note, all[0].Severity)

	limit.Reached = true
	found := ev.Examine()[0]
	require.Equal(t, CodeLimitReached, found.Code)
	require.Equal(t, Warning, found.Severity)
	require.Contains(t, found.Problem, "the 65536 entries of its connection tracking table")
	require.Contains(t, found.Advice, "`sysctl -w net.netfilter.nf_conntrack_max=131072`")
}
