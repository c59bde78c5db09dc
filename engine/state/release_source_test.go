package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

func TestOnlyADeployHasItsOwnMessage(t *testing.T) {
	source := &api.Source{
		Commit: "one", Message: "A", Services: map[string]*api.Source{"web": {Commit: "two", Message: "B"}},
	}
	text := func(r *api.Release) string {
		r.Source = source
		return spec.SourceText(OwnSource(r))
	}
	require.Equal(t, "web: two; the rest: one", text(&api.Release{CausePhrase: phrase.Restart("web")}))
	for _, r := range []*api.Release{{CausePhrase: phrase.Run}, {CausePhrase: phrase.RunKeep}, {Cause: "run"}} {
		require.Equal(t, `web: two "B"; the rest: one "A"`, text(r))
	}
	require.Nil(t, OwnSource(&api.Release{Cause: "rollback to 1", Source: &api.Source{Message: "A"}}))
	require.Nil(t, OwnSource(&api.Release{}))
}
