package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// keptReleases is how many releases of each stack are kept for rollbacks.
const keptReleases = 10

// judgesAll is the command set since which a release succeeds only once all services that it gives
// new tasks have proven themselves. Before, one that only scaled succeeded at once.
const judgesAll = 5

// reworded returns the reason that an entry writes into the state: command set 5 changed the words of
// some, and an entry gives the same state on every engine.
func (w *writer) reworded(before, now string) string {
	if w.set >= judgesAll {
		return now
	}
	return before
}

// putRelease commits a release and starts it, unless the policy of the one under way is to queue
// newer ones.
func (w *writer) putRelease(p *api.PutRelease) error {
	r := p.GetRelease()
	if r.GetStack() == "" || r.GetSpec().GetName() != r.GetStack() {
		return refuse(Invalid, "a release needs a stack and its spec")
	}
	st := w.Stack(r.Stack)
	if st.GetRelease() != p.BaseRelease {
		return refuse(Stale, "stack %q is at release %d now, not %d: plan again",
			r.Stack, st.GetRelease(), p.BaseRelease)
	}
	for _, s := range r.Spec.Services {
		if p.Versions[s.Name] == "" {
			return refuse(Invalid, "service %q comes without a version", s.Name)
		}
	}
	if st == nil {
		st = &api.Stack{Name: r.Stack, CreatedAt: w.now}
	} else {
		st = proto.CloneOf(st)
	}
	st.Release++
	w.release = st.Release
	r = shallowRelease(r)
	r.Number, r.CreatedAt, r.Phase = st.Release, w.now, api.PhaseForward
	r.Outcome, r.Reason, r.EndedAt, r.Steps = "", "", nil, nil
	if err := w.putNetworks(r); err != nil {
		return err
	}
	if b := p.Bundle; b.GetHash() != "" && w.Bundle(b.Hash) == nil {
		w.put(bundleTable, b)
	}
	for _, s := range p.Secrets {
		if s.GetReplaces() != "" {
			s = proto.CloneOf(s)
			s.ReleasedIn, s.Release = r.Stack, r.Number
		}
		if err := w.putSecret(s); err != nil {
			return err
		}
	}
	queued := false
	for _, other := range w.Releases(r.Stack) {
		switch {
		case other.Outcome != "":
		case !st.Stopped && !st.Removed && other.Phase != api.PhaseQueued && w.queuesOthers(other):
			queued = true
		default:
			w.endRelease(other, api.OutcomeSuperseded, "a newer release came")
		}
	}
	if queued {
		r.Phase = api.PhaseQueued
		w.put(stackTable, st)
		w.put(releaseTable, r)
		return nil
	}
	w.beginRelease(st, r, p.Versions, p.KeepStopped)
	if w.set >= forgetsSecrets {
		w.forgetSecrets(r.Stack)
	}
	return nil
}

// queuesOthers reports whether newer releases are queued until r has ended.
func (w *writer) queuesOthers(r *api.Release) bool {
	return slices.ContainsFunc(w.ServicesOf(r.Stack), func(s *api.Service) bool {
		ro := w.Rollout(s.RolloutId)
		return ro != nil && ro.Outcome == "" && ro.Policy.GetSupersede() == api.SupersedeQueue
	})
}

// beginRelease starts a release: it records a step for each service that changes, and applies those
// that don't depend on others. versions maps the names of services to their versions. A stopped
// stack starts, unless keepStopped is set.
func (w *writer) beginRelease(st *api.Stack, r *api.Release, versions map[string]string, keepStopped bool) {
	stopped := st.Stopped
	st.Stopped, st.Removed = stopped && keepStopped && !st.Removed, false
	w.put(stackTable, st)
	w.declareWebhooks(r.Stack, r.Spec)
	declared := map[string]bool{}
	for _, s := range r.Spec.Services {
		declared[s.Name] = true
		if action := w.putService(r, s, versions[s.Name], stopped); action != "" {
			r.Steps = append(r.Steps, &api.ReleaseStep{Service: s.Name, Action: action})
		}
	}
	for _, old := range w.ServicesOf(r.Stack) {
		if declared[old.Name] || old.Removed {
			continue
		}
		step := &api.ReleaseStep{Service: old.Name, Action: api.ActionRemove}
		if stopped || inTheWay(old.Spec, r.Spec, w.set >= judgesAll) {
			step.State = api.StepDone
			w.removeService(old)
		}
		r.Steps = append(r.Steps, step)
	}
	order(r)
	for _, step := range r.Steps {
		if step.Action == api.ActionChange {
			step.State = api.StepDone
		}
	}
	for _, step := range Startable(r) {
		step.State = api.StepBegun
		if step.Action == api.ActionRemove {
			step.State = api.StepDone
			w.removeService(w.Service(spec.ServiceID(r.Stack, step.Service)))
		}
	}
	w.put(releaseTable, r)
	if !slices.ContainsFunc(r.Steps, func(s *api.ReleaseStep) bool { return s.State != api.StepDone }) {
		w.endRelease(r, api.OutcomeSucceeded, "")
	}
	w.forgetNetworks(r)
	w.forgetReleases(r.Stack)
}

// putService updates a service for a release and returns the action of its step, or "" if nothing
// has to be done. Changes that need no new tasks are applied at once. Others are a rollout, and the
// service keeps its spec until that begins. In a stopped stack nothing runs, so nothing has to be
// rolled out.
func (w *writer) putService(r *api.Release, s *api.ServiceSpec, version string, stopped bool) (action string) {
	id := spec.ServiceID(r.Stack, s.Name)
	if w.Version(id, version) == nil || spec.Revision(s.Task) != nil { // a version has its newest revision
		w.put(versionTable, &api.Version{Id: VersionID(id, version), ServiceId: id, Hash: version, Task: s.Task})
	}
	old := w.Service(id)
	if old == nil || old.Removed || stopped || old.Spec.GetMode() != s.Mode {
		w.createService(r, old, s, version, stopped)
		if stopped || s.Job.GetOnDemand() {
			return ""
		}
		return "create"
	}
	svc := shallowService(old)
	defer func() {
		w.putServiceRow(svc)
		w.forgetVersions(svc)
	}()
	current := w.Rollout(old.RolloutId)
	open := current != nil && (current.Outcome == "" || Halted(current)) && current.Phase != api.PhaseRollback
	// A halted or failed rollout is retried if the service is declared again unchanged; if only its
	// count changes, that is left to the operator.
	again := current != nil && (Halted(current) || current.Outcome == api.OutcomeFailed) &&
		s.Replicas == old.Spec.GetReplicas()
	begun := current != nil && len(current.Journal) > 0
	switch {
	case s.Mode == api.ModeJob:
		svc.Spec, svc.Version, svc.Release, svc.UpdatedAt = s, version, r.Number, w.now
		if version == old.Version || s.Job.GetSchedule() != "" || s.Job.GetOnDemand() {
			if same(old.Spec, s) {
				return ""
			}
			return "change"
		}
		return "run"
	case open && !again && version == current.ToVersion:
		ro := shallowRollout(current)
		ro.To, ro.Release = s, r.Number
		w.put(rolloutTable, ro)
		if begun {
			svc.Spec, svc.Release, svc.UpdatedAt = s, r.Number, w.now
		}
		return "rollout"
	case version != old.Version || again:
		w.endRollout(old, api.OutcomeSuperseded, "a newer release came")
		ro := &api.Rollout{
			Id: RolloutID(id, w.rolloutNumber(id)), ServiceId: id, Release: r.Number, FromVersion: old.StableVersion,
			From: old.StableSpec, ToVersion: version, To: s, Policy: s.Update, CreatedAt: w.now,
			Phase: api.PhaseForward, BundleHash: r.BundleHash, ApiVersion: 1, ParamsJson: r.ParamsJson,
		}
		if ro.From == nil && open && w.set >= judgesAll { // roll back to where the previous rollout started
			ro.FromVersion, ro.From = current.FromVersion, current.From
		}
		if ro.From == nil { // to what runs now, although that is not proven
			ro.FromVersion, ro.From = old.Version, old.Spec
		}
		svc.RolloutId = ro.Id
		w.put(rolloutTable, ro)
		return "rollout"
	}
	if open && !begun { // changed back before the rollout started
		w.endRollout(old, api.OutcomeSuperseded, "a newer release came")
	}
	if version == old.StableVersion && !spec.SameRevision(old.StableSpec, s) {
		svc.Spec, svc.Release, svc.UpdatedAt = s, r.Number, w.now
		return api.ActionReload
	}
	unproven := w.set >= judgesAll && old.StableSpec == nil
	if same(old.Spec, s) {
		svc.Release = r.Number
		switch {
		case unproven:
			return "create"
		case w.set >= judgesAll && old.StableSpec != old.Spec && !same(old.StableSpec, s):
			return w.adopt(r, current)
		}
		return ""
	}
	svc.Spec, svc.Release, svc.UpdatedAt = s, r.Number, w.now
	switch {
	case unproven:
		return "create"
	case w.set >= judgesAll && s.Replicas > old.Spec.GetReplicas():
		return "scale"
	}
	return "change"
}

// adopt makes a rollout that a superseded release has completed part of r, so that rolling r back
// also rolls it back; current is the service's rollout, or nil.
func (w *writer) adopt(r *api.Release, current *api.Rollout) (action string) {
	if current.GetOutcome() != api.OutcomeSucceeded {
		return "change"
	}
	ro := shallowRollout(current)
	ro.Release = r.Number
	w.put(rolloutTable, ro)
	return "rollout"
}

// createService creates a service, or creates it again in the place of old.
func (w *writer) createService(r *api.Release, old *api.Service, s *api.ServiceSpec, version string, stopped bool) {
	svc := &api.Service{
		Id: spec.ServiceID(r.Stack, s.Name), Stack: r.Stack, Name: s.Name, Spec: s, Version: version, Release: r.Number,
		CreatedAt: w.now, UpdatedAt: w.now,
	}
	if stopped {
		svc.StableSpec, svc.StableVersion, svc.StableRelease = s, version, r.Number
	}
	if old != nil { // declared again before its last task has ended
		svc.CreatedAt, svc.Run, svc.Addresses = old.CreatedAt, old.Run, old.Addresses
		svc.DeclaredRun, svc.EndedRuns = old.DeclaredRun, old.EndedRuns
		if !old.Removed && !stopped {
			svc.StableSpec, svc.StableVersion, svc.StableRelease = old.StableSpec, old.StableVersion, old.StableRelease
		}
		w.endRollout(old, api.OutcomeSuperseded,
			w.reworded("the service was declared anew", "the service was declared again"))
		if old.Spec.GetMode() != s.Mode && svc.Run != nil {
			svc.Run = proto.CloneOf(svc.Run)
			svc.Run.Version = "" // that run belongs to another kind of service
		}
		for _, slot := range w.SlotsOf(svc.Id) {
			removed := slot.Group != ""
			slot = proto.CloneOf(slot)
			slot.Version, slot.Removed, slot.Group = version, removed, ""
			slot.Order, slot.RolloutId, slot.Run = "", "", 0
			w.put(slotTable, slot)
		}
	}
	if !stopped && s.Mode != api.ModeJob && len(s.Update.GetBefore())+len(s.Update.GetAfter()) > 0 {
		ro := &api.Rollout{
			Id: RolloutID(svc.Id, w.rolloutNumber(svc.Id)), ServiceId: svc.Id, Release: r.Number,
			ToVersion: version, To: s, Policy: s.Update, CreatedAt: w.now, Phase: api.PhaseForward,
			BundleHash: r.BundleHash, ApiVersion: 1, ParamsJson: r.ParamsJson,
		}
		svc.RolloutId = ro.Id
		w.put(rolloutTable, ro)
		for _, slot := range w.SlotsOf(svc.Id) {
			slot = proto.CloneOf(slot)
			slot.Version = "" // no task starts before the jobs are done
			w.put(slotTable, slot)
		}
	}
	w.putServiceRow(svc)
}

func same(a, b *api.ServiceSpec) bool { return len(spec.Diff(a, b)) == 0 }

func (w *writer) removeService(old *api.Service) {
	w.endRollout(old, api.OutcomeSuperseded, "the service was removed")
	svc := shallowService(old)
	svc.Removed, svc.UpdatedAt = true, w.now
	w.put(serviceTable, svc)
}

// forgetVersions deletes the versions that no slot, task or rollback refers to.
func (w *writer) forgetVersions(svc *api.Service) {
	used := map[string]bool{svc.Version: true, svc.StableVersion: true}
	if r := w.Rollout(svc.RolloutId); r != nil {
		used[r.FromVersion], used[r.ToVersion] = true, true
	}
	for _, s := range w.SlotsOf(svc.Id) {
		used[s.Version] = true
	}
	for _, t := range w.TasksOf(svc.Id) {
		used[t.Version] = true
	}
	for _, v := range w.versionsOf(svc.Id) {
		if !used[v.Hash] {
			w.delete(versionTable, v)
		}
	}
}

// forgetReleases deletes the oldest releases, except those that a service still runs or could be
// rolled back to, and then unreferenced bundles.
func (w *writer) forgetReleases(stack string) {
	needed := map[uint64]bool{w.Stack(stack).GetStableRelease(): true}
	for _, s := range w.ServicesOf(stack) {
		needed[s.Release], needed[s.StableRelease], needed[w.Rollout(s.RolloutId).GetRelease()] = true, true, true
	}
	all := w.Releases(stack)
	for i, r := range all {
		if len(all)-i > keptReleases && !needed[r.Number] {
			w.delete(releaseTable, r)
		}
	}
	w.forgetBundles()
}

func (w *writer) forgetBundles() {
	used := map[string]bool{}
	for _, st := range w.Stacks() {
		for _, r := range w.Releases(st.Name) {
			used[r.BundleHash] = true
		}
	}
	for _, s := range w.Services() {
		used[w.Rollout(s.RolloutId).GetBundleHash()] = true
	}
	for _, b := range w.bundles() {
		if !used[b.Hash] {
			w.delete(bundleTable, b)
		}
	}
}

// shallowRelease copies a release's own fields and its list of steps.
func shallowRelease(r *api.Release) *api.Release {
	return &api.Release{
		Stack: r.Stack, Number: r.Number, BundleHash: r.BundleHash, ParamsJson: r.ParamsJson, Spec: r.Spec,
		Cause: r.Cause, By: r.By, CreatedAt: r.CreatedAt, Phase: r.Phase, Outcome: r.Outcome, Reason: r.Reason,
		EndedAt: r.EndedAt, Steps: slices.Clone(r.Steps), Repeats: r.Repeats, Origins: r.Origins,
	}
}

// shallowService copies a service's own fields; specs are shared, as nobody changes them.
func shallowService(s *api.Service) *api.Service {
	return &api.Service{
		Id: s.Id, Stack: s.Stack, Name: s.Name, Spec: s.Spec, Version: s.Version,
		Release: s.Release, StableSpec: s.StableSpec, StableVersion: s.StableVersion,
		RolloutId: s.RolloutId, Removed: s.Removed, CreatedAt: s.CreatedAt, UpdatedAt: s.UpdatedAt,
		Run: s.Run, StableRelease: s.StableRelease, Addresses: s.Addresses, DeclaredRun: s.DeclaredRun,
		EndedRuns: s.EndedRuns, Alerts: s.Alerts,
	}
}
