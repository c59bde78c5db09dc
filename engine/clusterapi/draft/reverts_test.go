package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// reverts returns what the draft of a playbook would undo.
func (h *history) reverts(d *Draft, err error) []string {
	require.NoError(h.t, err)
	d.previousCounts = lastDeployment(h.b.View(), "app")
	return d.Reverts(h.b.View(), h.Now)
}

func TestRevertsNameTheChangeInEffect(t *testing.T) {
	remove := func(h *history) { h.commit(h.b.RemoveService(t.Context(), "app/db", false)) }
	for want, change := range map[string]func(*history){
		"db=6 (release 4 ": func(h *history) { h.scale(6); h.scale(3); h.scale(6) },
		"db=5 (release 2 ": func(h *history) { h.scale(5); h.run(1, "bad"); h.scale(5) },
		"db (release 4 ":   func(h *history) { remove(h); h.commit(h.b.Rollback(t.Context(), "app", 1)); remove(h) },
	} {
		t.Run(want, func(t *testing.T) {
			h := newHistory(t)
			h.run(1, "v1")
			change(h)
			all := h.reverts(h.playbook(phrase.Run, 1, "v1", "v2"))
			require.Len(t, all, 1)
			require.Contains(t, all[0], want)
		})
	}
}

// A deployment adds a service and replicas, and is rolled back. An operator's next release lacks both.
func TestAnAutomaticRollbackIsNoOperatorsChange(t *testing.T) {
	h := newHistory(t)
	larger := func(web string) (*Draft, error) {
		d, err := h.playbook(phrase.Run, 3, "v1", web)
		require.NoError(t, err)
		d.Release.Spec.Services = append(d.Release.Spec.Services, &api.ServiceSpec{
			Name: "worker", Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
		})
		return h.b.complete(t.Context(), d)
	}
	h.run(1, "v1")
	h.commit(larger("bad"))
	require.Equal(t, api.OutcomeRolledBack, h.b.View().Release("app", 2).Outcome)
	h.commit(h.b.Update(t.Context(), "app/web", []*api.FieldChange{{Path: "task.env[DEBUG]", New: "1"}}))
	require.Empty(t, h.reverts(larger("v2")))
}
