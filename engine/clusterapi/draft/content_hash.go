package draft

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// contentHash returns a hash of what a stored release declares, including the code of its services' functions.
func contentHash(v state.View, r *api.Release) string {
	if usesOwnFunctions(r.GetSpec()) {
		return declaredHash(r.Spec) + codeHash(v, r)
	}
	return declaredHash(r.GetSpec())
}

// contentHash is the same for a draft, whose playbook may not be stored yet.
func (d *Draft) contentHash(v state.View) string {
	if usesOwnFunctions(d.Release.Spec) {
		return declaredHash(d.Release.Spec) + d.codeHash(v)
	}
	return declaredHash(d.Release.Spec)
}

// declaredHash hashes a spec without replica counts, restarts and the values of secrets, which belong to operators. It
// also leaves out the defaults for backups and copies, because a rollback keeps those.
func declaredHash(s *api.StackSpec) string {
	s = proto.CloneOf(s)
	clearDefaultCopies(s)
	for _, vol := range filter(s.GetVolumes(), hasDefaultBackup) {
		vol.Backup = nil
	}
	for _, secret := range s.GetSecrets() {
		secret.Digest, secret.Own = "", false
	}
	for _, svc := range s.GetServices() {
		svc.Replicas = 0
		for _, policy := range []*api.RolloutPolicy{svc.Update, svc.Rollback} {
			if policy.GetOverlapIfUnwritten() {
				policy.Order = "" // it depends on what tasks had written when the release was made
			}
			if policy.GetOverlapIfServing() { // likewise on their clients, and earlier versions of orch set no mark
				policy.Order, policy.OverlapIfServing = api.OrderStopFirst, false
			}
		}
		if svc.Task != nil {
			svc.Task.Generation = 0
		}
		for _, ref := range svc.GetTask().GetSecrets() {
			ref.Digest = ""
		}
		for _, r := range svc.Routes {
			r.Digests, r.LastGoodPair = nil, nil
			r.HadNoTls = false
		}
	}
	return spec.Hash(s)
}

// serviceHash is like declaredHash for one service. It returns "" for nil.
func serviceHash(svc *api.ServiceSpec) string {
	if svc == nil {
		return ""
	}
	return declaredHash(&api.StackSpec{Services: []*api.ServiceSpec{svc}})
}
