package web

import (
	"fmt"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
)

// versionNames are what people call the two versions of a rollout.
type versionNames struct {
	old, new  string
	areImages bool
}

// versionNamesOf names the versions by their images if those differ, and otherwise by the release.
func versionNamesOf(r *api.Rollout) versionNames {
	from, to := spec.ShortImage(r.From.GetTask().GetImage()), spec.ShortImage(r.To.GetTask().GetImage())
	if from != to && from != "" && to != "" {
		return versionNames{from, to, true}
	}
	if render.IsOperatorRollback(r) && r.FromVersion == r.ToVersion { // it has taken over from a rollout
		return versionNames{old: "the earlier version", new: "the earlier version"}
	}
	if render.IsOperatorRollback(r) {
		return versionNames{old: "the outgoing version", new: "the earlier version"}
	}
	return versionNames{old: "the previous version", new: fmt.Sprintf("release %d", r.Release)}
}

// rolloutTerms are the words for a rollout, and for the versions that it starts from and leads to.
type rolloutTerms struct{ Noun, Old, New string }

func termsOf(r *api.Rollout) rolloutTerms {
	if render.IsOperatorRollback(r) {
		return rolloutTerms{"rollback", "outgoing", "restored"}
	}
	return rolloutTerms{"rollout", "old", "new"}
}

// rolloutChange says in a line what a rollout changes.
func rolloutChange(r *api.Rollout) string {
	if names := versionNamesOf(r); names.areImages {
		return names.old + " → " + names.new
	}
	paths := cli.Texts(taskChanges(r), (*api.FieldChange).GetPath)
	switch {
	case len(paths) == 0:
		return fmt.Sprintf("Release %d", r.Release)
	case len(paths) == 1 && paths[0] == "generation":
		return fmt.Sprintf("Release %d restarts the tasks", r.Release)
	}
	return fmt.Sprintf("Release %d changes %s", r.Release, prose.FirstFew(paths))
}

// taskChanges returns how the tasks of the two versions differ.
func taskChanges(r *api.Rollout) []*api.FieldChange {
	if r.From.GetTask() == nil || r.To.GetTask() == nil {
		return nil
	}
	diff := spec.Diff(&api.ServiceSpec{Task: r.From.Task}, &api.ServiceSpec{Task: r.To.Task})
	fields := render.ChangedFields(&api.Change{Kind: api.KindService, Fields: diff})
	for _, f := range fields {
		f.Path = strings.TrimPrefix(f.Path, "task.")
	}
	return fields
}

// serviceImage returns the image of a service or, until a rollout that changes it ends, both: "web:1.4 → 1.5".
func serviceImage(svc *api.ServiceStatus, short func(image string) string) string {
	r := svc.Rollout
	from, to := short(r.GetFrom().GetTask().GetImage()), short(r.GetTo().GetTask().GetImage())
	changesImage := from != "" && to != "" && from != to
	if !isRolloutOpen(r) || !changesImage {
		return short(svc.Image)
	}
	if r.Phase == api.PhaseRollback {
		from, to = to, from
	}
	repository := from[:strings.LastIndexAny(from, ":@")+1] // with the separator before its tag or digest
	return from + " → " + strings.TrimPrefix(to, repository)
}
