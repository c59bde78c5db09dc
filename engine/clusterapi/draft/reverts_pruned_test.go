package draft

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
	"orch/internal/testneed"
)

// withTag returns the draft of a playbook whose db has the image db:1. A new stack gets its first digest.
func (h *history) withTag(dbs int32, web string) (*Draft, error) {
	d, err := h.playbook(phrase.Run, dbs, "db:1", web)
	require.NoError(h.t, err)
	db := serviceIn(d.Release, "db")
	d.keptImages = addUse(nil, "app", db)
	db.Task.Image = "db:1@sha256:0"
	if running := h.b.View().Service("app/db"); running != nil {
		db.Task.Image = running.Spec.Task.Image
	}
	return h.b.complete(h.t.Context(), d)
}

// refreshOften gives db 30 new digests, each in a release of its own.
func (h *history) refreshOften() {
	for range 30 {
		h.commit(h.b.amend(h.t.Context(), "app/db", func(d *Draft, db *api.ServiceSpec) (*api.Phrase, error) {
			db.Task.Image = fmt.Sprintf("%s@sha256:%d", spec.WithoutDigest(db.Task.Image), d.Base)
			return phrase.Refresh("db"), nil
		}))
	}
}

// scaleWebOften makes 30 releases that leave db alone, and web as it was.
func (h *history) scaleWebOften() {
	for range 15 {
		h.commit(h.b.Scale(h.t.Context(), "app/web", 2, nil))
		h.commit(h.b.Scale(h.t.Context(), "app/web", 1, nil))
	}
}

// updateWebOften is like scaleWebOften, with releases that each bring another version.
func (h *history) updateWebOften() {
	for _, image := range slices.Repeat([]string{"v3", "v2"}, 15) {
		h.commit(h.b.amend(h.t.Context(), "app/web", func(_ *Draft, web *api.ServiceSpec) (*api.Phrase, error) {
			web.Task.Image = image
			return phrase.Update("web", "image"), nil
		}))
	}
}

func TestRevertsOutlastManyReleases(t *testing.T) {
	testneed.Time(t)
	rollBack := func(h *history) { h.commit(h.b.Rollback(t.Context(), "app", 0)) }
	for name, c := range map[string]struct {
		change func(*history)
		want   string // the start of the only question; empty: there is none
	}{
		"a scale": {func(h *history) { h.scale(6); h.refreshOften() }, "db=6 (release 3 by ann"},
		"a scale between refreshes": {
			func(h *history) { h.refreshOften(); h.scale(6); h.refreshOften() }, "db=6 (release 33 by ann"},
		"a scale that is no longer kept": {
			func(h *history) { h.scale(6); h.scaleWebOften() }, "db=6 (release 24 or earlier)"},
		"a rollback": {func(h *history) { rollBack(h); h.refreshOften() }, "rollback to 1 (release 3 by ann"},
		"a rollback before many scales": {
			func(h *history) { rollBack(h); h.scaleWebOften() }, "rollback to 1 (release 3 by ann"},
		"a rollback, and another of a refresh": {
			func(h *history) { rollBack(h); h.refreshOften(); rollBack(h) }, "rollback to 1 (release 3 by ann"},
		"a removal that is no longer kept": {func(h *history) {
			h.commit(h.b.RemoveService(t.Context(), "app/db", false))
			h.updateWebOften()
		}, "remove db (release 23 or earlier)"},
		"the rollback of a refresh isn't reverted": {
			func(h *history) { h.refreshOften(); rollBack(h); h.scale(6) }, "db=6 (release 34 by ann"},
		"refreshes aren't reverted": {func(h *history) { h.refreshOften() }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			h.commit(h.withTag(1, "v1"))
			h.commit(h.withTag(1, "v2"))
			c.change(h)
			require.LessOrEqual(t, len(h.b.View().Releases("app")), 15)
			all := h.reverts(h.withTag(1, "v2"))
			if c.want == "" {
				require.Empty(t, all)
				return
			}
			require.Len(t, all, 1)
			require.True(t, strings.HasPrefix(all[0], c.want), all[0])
		})
	}
}

func TestKeepFindsTheCountsAfterManyReleases(t *testing.T) {
	h := newHistory(t)
	h.commit(h.withTag(1, "v1"))
	h.scale(6)
	h.refreshOften()
	h.scaleWebOften()
	d, err := h.withTag(1, "v1")
	require.NoError(t, err)
	require.NoError(t, h.b.findPreviousCounts(t.Context(), d))
	scaled := scaledServices(h.b.View(), d.previousCounts, d.Release.Spec)
	require.Len(t, scaled, 1)
	require.EqualValues(t, 6, scaled[0].replicas)
	require.Contains(t, Amendments(h.b.View(), "app")[0], "releases are no longer kept")
}

// The count that a stack has after an automatic rollback is the earlier playbook's, however long ago that was.
func TestAnOldAutomaticRollbackIsNoOperatorsChange(t *testing.T) {
	h := newHistory(t)
	h.commit(h.withTag(1, "v1"))
	h.commit(h.withTag(3, "bad"))
	h.refreshOften()
	h.scaleWebOften()
	require.Empty(t, h.reverts(h.withTag(3, "v2")))
}
