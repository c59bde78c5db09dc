package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/state/phrase"
)

// autoscaled returns a playbook's draft in which db has autoscale.
func (h *history) autoscaled(least int32, image string) (*Draft, error) {
	d, err := h.playbook(phrase.Run, 1, image, "v1")
	require.NoError(h.t, err)
	serviceIn(d.Release, "db").Autoscale = simtest.Autoscale(least, 5)
	return h.b.complete(h.t.Context(), &Draft{Release: d.Release})
}

func TestNoReleaseSetsTheCountOfAutoscale(t *testing.T) {
	h := newHistory(t)
	h.commit(h.autoscaled(1, "v1"))
	_, err := h.b.Scale(t.Context(), "app/web", 2, map[string]int32{"app/db": 3})
	require.ErrorContains(t, err, `service "app/db" gets autoscale`)
	_, err = h.b.Update(t.Context(), "app/db", []*api.FieldChange{{Path: "replicas", New: "3"}})
	require.ErrorContains(t, err, "`orch service scale app/db=3` pins its count")
	h.commit(h.b.Update(t.Context(), "app/db", []*api.FieldChange{{Path: "autoscale.min", New: "2"}}))
	require.Len(t, h.serving(), 2)

	d, err := h.autoscaled(1, "v2")
	require.NoError(t, err)
	d.previousCounts, err = h.b.declaredCounts(t.Context(), "app")
	require.NoError(t, err)
	require.Empty(t, d.Reverts(h.b.View(), h.Now), "another first count is not an operator's scale")
}

func TestServiceRollbackKeepsTheCountOfAutoscale(t *testing.T) {
	h := newHistory(t)
	h.run(1, "v1")
	h.commit(h.autoscaled(1, "v2"))
	h.commit(h.autoscaled(2, "v3"))
	require.NoError(t, simtest.SetScale(h.World, "app/db", api.ScalePolicy, 4))
	for _, image := range []string{"v2", "v1"} {
		h.commit(h.b.RollbackService(t.Context(), "app/db"))
		require.Equal(t, image, h.b.View().Service("app/db").Spec.Task.Image)
		require.Len(t, h.serving(), 4)
	}
}
