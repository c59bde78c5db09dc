package problem

import (
	"testing"

	"github.com/stretchr/testify/assert"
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

// A setting in sysctl.d is applied early at boot, and skipped if its module isn't loaded by then (sysctl.d(5)).
func TestAdviceOnLimitsOfAHostSurvivesABoot(t *testing.T) {
	for resource, want := range map[string][]string{
		api.LimitConnections:      {"/etc/sysctl.d", "nf_conntrack to a .conf file in /etc/modules-load.d"},
		api.LimitOpenFiles:        {"/etc/sysctl.d"},
		api.LimitProcessIDs:       {"/etc/sysctl.d"},
		api.LimitThreads:          {"/etc/sysctl.d"},
		api.LimitInotifyInstances: {"/etc/sysctl.d"},
		api.LimitInotifyWatches:   {"/etc/sysctl.d"},
		api.LimitLocalPorts:       {"/etc/sysctl.d"},
	} {
		_, advice := describeHostLimit(&api.Limit{Resource: resource, Max: 65536})
		for _, text := range want {
			assert.Contains(t, advice, text, resource)
		}
	}
}
