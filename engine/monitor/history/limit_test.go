package history

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestOnlyChangedServicesWithLimitsAreChecked(t *testing.T) {
	v := deployed(t, shop(100*mib))
	scaled := shop(100 * mib)
	scaled.Services[0].Replicas = 5
	require.Empty(t, ServicesToCheck(v, scaled))
	require.Empty(t, ServicesToCheck(v, shop(0)))
	require.Empty(t, ServicesToCheck(v, &api.StackSpec{Name: "shop"}))
	require.Len(t, ServicesToCheck(v, shop(50*mib)), 1)
}

func TestLimitWarnings(t *testing.T) {
	sidecar := func(limit int64) *api.Sidecar {
		return &api.Sidecar{Name: "proxy", Task: &api.TaskSpec{Resources: &api.Resources{MemoryLimit: limit}}}
	}
	for name, c := range map[string]struct {
		old, next *api.StackSpec
		want      string // empty: no warning
	}{
		"at the peak": {shop(0), shop(300 * mib), ""},
		"below cached files": {
			shop(0), shop(250 * mib), "a task used 300 MiB after Mar 10 11:00 UTC. That includes cached files",
		},
		"below the rest": {
			shop(0), shop(100 * mib),
			"(100 MiB) is below its peak of the last week: a task used 200 MiB between Mar 10 09:00 and " +
				"Mar 10 10:00 UTC. That doesn't include cached files",
		},
		"enough with the sidecar's limit": {shop(0), shop(200*mib, sidecar(100*mib)), ""},
		"too low with it":                 {shop(0), shop(100*mib, sidecar(50*mib)), "and 50 MiB for its sidecars"},
		"a sidecar without a limit":       {shop(0), shop(100*mib, sidecar(0)), "itself may need less"},
		"a sidecar that is removed":       {shop(0, sidecar(50*mib)), shop(100 * mib), "itself may need less"},
	} {
		v := deployed(t, c.old)
		m := fourHours(v)
		m.Add(n1, recorded(allSteps, version("a",
			&api.VersionPoint{Step: 1, Tasks: 1, TaskMemoryPeak: 220 * mib, TaskAnonymousPeak: 200 * mib},
			&api.VersionPoint{Step: 3, Tasks: 1, TaskMemoryPeak: 300 * mib, TaskAnonymousPeak: 90 * mib})))
		warnings := LimitWarnings(v, c.next, m.Report())
		if c.want == "" {
			require.Empty(t, warnings, name)
			continue
		}
		require.Len(t, warnings, 1, name)
		require.Contains(t, warnings[0], c.want, name)
	}
	v := deployed(t, shop(0))
	require.Empty(t, LimitWarnings(v, shop(mib), fourHours(v).Report()), "no node has answered")
}
