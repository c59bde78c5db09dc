package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// deploy deploys two images from a commit.
func (h *history) deploy(commit, db, web, onFailure string) {
	d, err := h.playbook(phrase.Run, 1, db, web)
	require.NoError(h.t, err)
	d.Release.Source, d.Release.Spec.OnFailure = &api.Source{Commit: commit}, onFailure
	h.commit(h.b.complete(h.t.Context(), d))
}

func (h *history) requireSource(want string) {
	h.t.Helper()
	v := h.b.View()
	require.Equal(h.t, want, spec.SourceText(v.Release("app", v.Stack("app").Release).Source))
}

func TestDerivedReleasesNameTheirCode(t *testing.T) {
	h, ctx := newHistory(t), t.Context()
	digest := "@sha256:" + strings.Repeat("a", 64) // so that no node has to resolve a tag
	h.deploy("one", "v1", "v1"+digest, api.OnFailureRollback)
	h.deploy("two", "v2", "v2", api.OnFailureRollback)
	h.deploy("three", "v2", "bad", api.OnFailureRollback)
	h.requireSource("three")
	require.Equal(t, "two", spec.SourceText(runningSource(h.b.View(), "app")))
	h.scale(2)
	h.requireSource("two")

	h.commit(h.b.RollbackService(ctx, "app/web"))
	h.requireSource("web: one; the rest: two")
	h.commit(h.b.Restart(ctx, "app/web"))
	h.requireSource("web: one; the rest: two")
	rotated, err := h.b.Rotate(ctx, "app", &api.SecretValue{Name: "key"})
	require.NoError(t, err)
	require.Equal(t, "web: one; the rest: two", spec.SourceText(rotated.Release.Source))
	h.commit(h.b.RollbackService(ctx, "app/db"))
	h.requireSource("one")

	h.commit(h.b.Rollback(ctx, "app", 4))
	h.requireSource("two")
	image := `"other` + digest + `"`
	h.commit(h.b.Update(ctx, "app/web", []*api.FieldChange{{Path: "task.image", New: image}}))
	h.requireSource("web: unknown; the rest: two")
	h.commit(h.b.RemoveService(ctx, "app/web", false))
	h.requireSource("two")
}

func TestSourceAfterHalfARelease(t *testing.T) {
	h := newHistory(t)
	h.deploy("one", "v1", "v1", api.OnFailureContinue)
	h.deploy("two", "v2", "bad", api.OnFailureContinue)
	h.scale(2)
	h.requireSource("db: two; the rest: one")
}

func TestOlderEnginesGetNoSource(t *testing.T) {
	w := simulate.NewOlder(recordsSources - 1)
	h := &history{w, t, &Builder{View: w.State.View}}
	h.deploy("one", "v1", "v1", api.OnFailureRollback)
	require.Nil(t, w.State.View().Release("app", 1).Source)
}

func TestGivenSource(t *testing.T) {
	web := &api.Source{Commit: strings.Repeat("a", 64), Subject: "x\x1by", Services: map[string]*api.Source{"z": nil}}
	given := &api.Source{Dirty: true, Message: "a\nb", Services: map[string]*api.Source{"web": web, "db": nil}}
	s, err := givenSource(given)
	require.NoError(t, err)
	require.Equal(t, `db: unknown; web: aaaaaaa (x y); "a b"`, spec.SourceText(s))
	require.Empty(t, s.Services["web"].Services)
	web.Commit = "main"
	_, err = givenSource(given)
	require.ErrorContains(t, err, `invalid commit "main"`)
}
