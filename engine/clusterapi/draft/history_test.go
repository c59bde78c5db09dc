package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

// recordedStack returns a stack in which log is the history of data.
func recordedStack() *api.StackSpec {
	s := stackOf("s", "db data", "archive log")
	for _, vol := range s.Volumes {
		vol.Backup = &api.BackupSpec{Consistency: api.ConsistencyLive}
	}
	spec.DeclaredVolume(s, "log").History = &api.HistorySpec{Of: "data", Spans: []string{"a"}, Replay: []string{"b"}}
	return s
}

func TestARollbackNeedsNoSnapshotOfAHistory(t *testing.T) {
	s := recordedStack()
	spec.Find(s.Services, "db").Update = &api.RolloutPolicy{Snapshot: []string{"data", "log"}}
	r := &api.Release{Spec: s, Steps: []*api.ReleaseStep{{Service: "db", Action: api.ActionRollout}}}
	require.Equal(t, []string{"data"}, snapshottedVolumes(r, r))
}

func TestTheEffectiveSpecOnlyHasValidHistories(t *testing.T) {
	s := recordedStack()
	repairHistories(s, s)
	require.Len(t, spec.Histories(s), 1)

	spec.DeclaredVolume(s, "log").History.Of = "of-a-failed-release"
	effective := &api.StackSpec{Services: s.Services, Volumes: s.Volumes}
	repairHistories(effective, recordedStack())
	require.Equal(t, "data", spec.DeclaredVolume(effective, "log").History.GetOf())

	effective = &api.StackSpec{Services: s.Services, Volumes: s.Volumes}
	repairHistories(effective, s)
	require.Empty(t, spec.Histories(effective))
	require.Len(t, effective.Volumes, 2)
	require.Len(t, spec.Histories(s), 1, "the stored release must not change")
}
