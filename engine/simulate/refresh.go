package simulate

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/image/refresh"
	"orch/engine/image/tagcheck"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// refreshes is what the leader's loops for tags and refreshes keep in memory. The zero value is a new leader's.
type refreshes struct {
	checks   tagcheck.Schedule
	refused  refresh.Refusals
	isAtRest bool      // they have run since the last change that wakes them
	due      time.Time // when they run again even so; zero: never
}

// note wakes the loops if an entry has changed rows that they watch.
func (r *refreshes) note(deltas []state.Delta) {
	if !r.isAtRest {
		return // also in every world without a registry
	}
	for _, d := range deltas {
		kind := reflect.TypeOf(cmp.Or(d.After, d.Before))
		isOfKind := func(row proto.Message) bool { return reflect.TypeOf(row) == kind }
		if slices.ContainsFunc(refresh.WatchedRows, isOfKind) {
			r.isAtRest = false
		}
	}
}

// runRefreshLoops runs the checks of tags that are due, and takes the next step of the automatic refreshes.
func (w *World) runRefreshLoops() (worked bool, err error) {
	if w.registry.current == nil {
		return false, nil
	}
	if r := &w.refreshes; r.isAtRest && (r.due.IsZero() || r.due.After(w.Now)) {
		w.loopsDue = span.Earlier(w.loopsDue, r.due)
		return false, nil
	}
	entries := w.Entries
	view := func() state.View { return w.State.View() } // a new leader has another State
	nextCheck, err := w.refreshes.checks.RunDue(view, w.commit, w.registry.answer, w.Now)
	if err != nil {
		return true, err
	}
	step, wake := refresh.Next(view(), w.Now, w.refreshes.refused)
	if step != nil {
		return true, w.takeRefreshStep(step)
	}
	w.refreshes.isAtRest = w.Entries == entries
	w.refreshes.due = span.Earlier(nextCheck, wake)
	w.loopsDue = span.Earlier(w.loopsDue, w.refreshes.due)
	return w.Entries > entries, nil
}

func (w *World) takeRefreshStep(step *refresh.Step) error {
	if step.Backups != nil {
		return w.commit(step.Backups)
	}
	draft := w.DraftRefresh
	if draft == nil {
		draft = w.replaceImages
	}
	release, err := draft(step)
	if err != nil {
		w.refreshes.refused = w.refreshes.refused.With(w.State.View(), step, err, w.Now)
		return nil
	}
	return w.commit(release)
}

// replaceImages returns the release of a refresh. It does the part of draft.Builder.Refresh that needs no node, as this
// package can't import that one.
func (w *World) replaceImages(step *refresh.Step) (*api.Command, error) {
	current := w.State.View().ReleaseInForce(step.Stack)
	s := proto.CloneOf(current.Spec)
	var names []string
	for _, program := range spec.Programs(s).Services {
		for _, image := range step.Images {
			hasSameTag := spec.WithoutDigest(program.Task.Image) == spec.WithoutDigest(image)
			if hasSameTag && spec.HasDigest(program.Task.Image) {
				program.Task.Image = image
				names = append(names, program.Name)
			}
		}
	}
	versions := map[string]string{}
	for _, svc := range s.Services {
		versions[svc.Name] = spec.Version(svc.Task)
	}
	release := &api.Release{
		Stack: step.Stack, Spec: s, BundleHash: current.BundleHash, ParamsJson: current.ParamsJson,
		CausePhrase: phrase.Refresh(strings.Join(names, ", ")), By: refresh.By, Refresh: step.Record,
	}
	put := &api.PutRelease{Release: release, Versions: versions, BaseRelease: step.Base}
	return &api.Command{Kind: &api.Command_PutRelease{PutRelease: put}}, nil
}

// RefreshRefusal returns why the last automatic refresh of a stack was refused, or "".
func (w *World) RefreshRefusal(stack string) string {
	return w.refreshes.refused.Why(w.State.View(), stack)
}

// Standings says whether the images of a stack are up to date, as the leader would.
func (w *World) Standings(stack string) []*api.ImageStanding {
	v := w.State.View()
	standings := w.refreshes.checks.Standings(v, stack)
	refresh.AddOutlooks(v, standings, w.refreshes.refused, w.Now)
	return standings
}
