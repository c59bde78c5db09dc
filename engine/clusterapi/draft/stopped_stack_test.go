package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestAReleaseSaysThatItStartsAStackWithoutARollout(t *testing.T) {
	h := newHistory(t)
	h.run(1, "v1")
	require.Empty(t, h.commit(h.playbook(phrase.Run, 1, "v1", "v2")).Warnings)

	stop := &api.SetStack{Name: "app", Action: api.StackStop}
	_, err := h.Propose(&api.Command{Kind: &api.Command_SetStack{SetStack: stop}})
	require.NoError(t, err)
	unchanged, err := h.playbook(phrase.Run, 1, "v1", "v2")
	require.NoError(t, err)
	require.Empty(t, unchanged.Warnings)

	d := h.commit(h.playbook(phrase.Run, 1, "v1", "bad"))
	require.Len(t, d.Warnings, 1)
	require.Contains(t, d.Warnings[0], "counts as succeeded at once")
	require.Equal(t, api.OutcomeSucceeded, h.b.View().Release("app", 3).Outcome)
}
