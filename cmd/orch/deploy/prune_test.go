package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/build"
	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestOnlyADeployedCommitVouchesForAFile(t *testing.T) {
	files := []*api.FileRef{{Path: "present"}, {Path: "gone"}}
	release := func(cause *api.Phrase, source *api.Source) *api.Release {
		stack := &api.StackSpec{Volumes: []*api.VolumeSpec{{Name: "conf", Files: files}}}
		return &api.Release{Spec: stack, CausePhrase: cause, Source: source}
	}
	clean := release(phrase.Run, &api.Source{Commit: "1"})
	dirty := release(phrase.Run, &api.Source{Commit: "1", Dirty: true})
	untracked := release(phrase.Run, &api.Source{Commit: "1", Untracked: []string{"conf/gone"}})
	restart := release(phrase.Restart("web"), &api.Source{Commit: "1"})

	for name, c := range map[string]struct {
		releases []*api.Release // newest first
		want     build.FileOrigin
	}{
		"a commit":            {[]*api.Release{restart, dirty, clean}, build.FromCommit},
		"committed later":     {[]*api.Release{clean, untracked}, build.FromCommit},
		"untracked later":     {[]*api.Release{untracked, clean}, build.UnknownOrigin},
		"uncommitted changes": {[]*api.Release{restart, dirty}, build.UnknownOrigin},
		"without Git":         {[]*api.Release{release(phrase.Run, nil)}, build.UnknownOrigin},
	} {
		missing := missingFiles(&api.VolumeSpec{Name: "conf", Files: files[:1]}, c.releases)
		require.Equal(t, map[string]build.FileOrigin{"gone": c.want}, missing, name)
	}
}

func TestAFileThatAReleaseHasDeletedIsNotMissing(t *testing.T) {
	release := func(outcome string, files ...*api.FileRef) *api.Release {
		stack := &api.StackSpec{Volumes: []*api.VolumeSpec{{Name: "conf", Files: files}}}
		return &api.Release{Spec: stack, Outcome: outcome}
	}
	checkout := &api.VolumeSpec{Name: "conf"}
	first := release(api.OutcomeSucceeded, &api.FileRef{Path: "old"})
	require.Empty(t, missingFiles(checkout, []*api.Release{release(api.OutcomeSucceeded), first}))
	require.Contains(t, missingFiles(checkout, []*api.Release{release(api.OutcomeRolledBack), first}), "old")
}
