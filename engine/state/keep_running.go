package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// An operator scales a service to 0, and a later release starts it again. If that release is rolled back, restoring the
// count of 0 would stop a service that works. So a rollback only restores a 0 that a playbook has declared.
//
// For example, release 4 is `orch service scale web=0`, and becomes stable. Release 5 deploys the playbook with 3
// replicas, and fails because of another service. web then returns to the spec of release 4, but keeps its 3 replicas.

// keepsRunning is the command set since which automatic rollbacks don't return to an operator's count of 0.
const keepsRunning = 11

// KeptReplicas returns how many replicas svc keeps if it is rolled back to s, its spec in a release. The result is only
// positive if svc runs, and s would stop it because an operator had scaled it to 0. A result of 0 means that s applies
// as it is. svc may be nil.
func (v View) KeptReplicas(svc *api.Service, release uint64, s *api.ServiceSpec) int32 {
	if svc == nil || svc.Removed {
		return 0
	}
	wouldStop := s.GetMode() == api.ModeReplicated && s.Replicas <= 0
	if !wouldStop || v.isZeroFromPlaybook(svc, release) {
		return 0
	}
	if svc.Spec.Mode == api.ModeGlobal { // it has become global since, and so has slots but no count
		return int32(v.CountRegular(svc.Id))
	}
	return Replicas(svc)
}

// isZeroFromPlaybook reports whether a playbook is known to have set the count of 0 that a release has for a service.
//
// A release may only have inherited the 0: scaling another service copies it, and so does `orch run --keep`, which
// keeps the counts of operators. So this goes back to the release that has introduced it.
func (v View) isZeroFromPlaybook(svc *api.Service, release uint64) bool {
	var oldestWithZero *api.Release
	for r := v.Release(svc.Stack, release); r != nil; r = v.baseOf(r) {
		if s := spec.Find(r.Spec.Services, svc.Name); s == nil || s.Replicas > 0 {
			return IsDeploy(oldestWithZero) // even with --keep, since there was no 0 to keep
		}
		if IsDeploy(r) && !isRunWithKeep(r) {
			return true // all of its counts are the playbook's own
		}
		oldestWithZero = r
	}
	return false // no release from before the 0 is left, or there never was one; in doubt, the service keeps running
}

// isRunWithKeep reports whether a playbook's release has the replica counts that operators had set.
func isRunWithKeep(r *api.Release) bool { return phrase.CauseOf(r).GetCode() == phrase.RunKeep.Code }

// baseOf returns the release from which r has taken what it doesn't set itself, or nil if that isn't kept.
func (v View) baseOf(r *api.Release) *api.Release {
	if r.Repeats >= r.Number { // no valid command says so, and Apply must not loop
		return nil
	}
	if r.Repeats > 0 { // r is a rollback to that release
		return v.Release(r.Stack, r.Repeats)
	}
	before := v.Release(r.Stack, r.Number-1)
	for before.GetOutcome() == api.OutcomeRolledBack { // the stack didn't keep that release's specs
		before = v.Release(r.Stack, before.Number-1)
	}
	return before
}

// withoutOperatorsZero returns the spec that svc gets if it is automatically rolled back to s, its stable one. It keeps
// its count as KeptReplicas says, but only if one of its tasks serves: otherwise the 0 stops nothing that works. An
// operator's rollback calls KeptReplicas from its draft, without this condition.
func (w *writer) withoutOperatorsZero(svc *api.Service, s *api.ServiceSpec) *api.ServiceSpec {
	if w.set < keepsRunning {
		return s
	}
	if n := w.KeptReplicas(svc, svc.StableRelease, s); n > 0 && slices.ContainsFunc(w.TasksOf(svc.Id), Serving) {
		s = proto.CloneOf(s)
		s.Replicas = n
	}
	return s
}
