package draft

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

func TestAbsences(t *testing.T) {
	outcomes := map[string]string{
		"": api.OutcomeSucceeded, "!": api.OutcomeRolledBack, "~": api.OutcomeSuperseded, "?": api.OutcomePaused,
	}
	// A letter is what a release declares, followed by its outcome; "-" is one that isn't kept. The target is A.
	for history, want := range map[string]string{
		"A":          "",
		"B A A":      "",
		"A B C":      "2-",
		"A B A":      "2-2",
		"A B A B":    "2-2 4-",
		"A B! C!":    "2-2 3-",
		"A B C! D":   "2-",
		"A B~ C! D?": "2-3 4-",
		"A B A! C":   "2-",
		"A - - B":    "2-",
	} {
		var releases []*api.Release
		of := func(word string) *api.StackSpec { return &api.StackSpec{Labels: map[string]string{"is": word[:1]}} }
		for i, word := range strings.Fields(history) {
			if word != "-" {
				r := &api.Release{Number: uint64(i + 1), Spec: of(word), Outcome: outcomes[word[1:]]}
				releases = append(releases, r)
			}
		}
		var got []string
		for _, a := range absences(state.New().View(), releases, &api.Release{Spec: of("A")}) {
			text := fmt.Sprintf("%d-%d", a.first, a.last)
			got = append(got, strings.TrimSuffix(text, fmt.Sprint(uint64(stillAbsent))))
		}
		require.Equal(t, want, strings.Join(got, " "), history)
	}
}

func TestSnapshotWaitsForAnOperation(t *testing.T) {
	w := clusterOf(t, stackOf("s", "db data"))
	require.NoError(t, w.Import("s/data", ""))
	v := w.State.View()
	row := v.Copies("s/data")[0]
	snap := &api.Volume{Id: row.Id, NodeId: row.NodeId, Trash: &api.VolumeTrash{Snapshot: &api.ReleaseSnapshot{}}}
	require.ErrorContains(t, checkSnapshot(v, snap), `the import of volume "s/data" is in progress`)
}

func TestARollbackExpectsNoSnapshotOfAHistory(t *testing.T) {
	s := stackOf("s", "db data", "archive log")
	spec.Find(s.Volumes, "log").History = &api.HistorySpec{Of: "data"}
	spec.Find(s.Services, "db").Update = &api.RolloutPolicy{Snapshot: []string{"data", "log"}}
	r := &api.Release{Spec: s, Steps: []*api.ReleaseStep{{Service: "db", Action: api.ActionRollout}}}
	require.Equal(t, []string{"data"}, snapshottedVolumes(r, r))
}
