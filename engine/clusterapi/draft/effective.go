package draft

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// What a stack runs isn't always what a single release declares. Suppose that release 5 has updated web, failed at db,
// and wasn't rolled back. Then the current release is 4, but web runs the spec of 5, perhaps with a secret that only 5
// declares. Effective combines the two, so that scaling db neither reverts web nor tries the failed update again.

// currentRelease returns the release that a stack runs or is being updated to: the newest, unless that one
// was rolled back or failed.
func currentRelease(v state.View, st *api.Stack) *api.Release {
	newest := v.Release(st.Name, st.Release)
	if hasEndedWithoutSuccess(newest) {
		if stable := v.Release(st.Name, st.StableRelease); stable != nil {
			return stable
		}
	}
	return newest
}

// hasFailedUpdate reports whether a stack's newest release is an update that has ended without success, so that the
// stable release is the current one.
func hasFailedUpdate(v state.View, st *api.Stack) bool {
	newest := v.Release(st.Name, st.Release)
	isUpdate := newest.GetPace() == "" // only rollbacks have a pace
	return isUpdate && currentRelease(v, st) != newest
}

// Effective returns the spec that a stack runs or is being updated to: its current release, with the present specs of
// services that have diverged from it. The result shares its parts with the state, so clone it before you change it.
func Effective(v state.View, st *api.Stack) *api.StackSpec {
	release := currentRelease(v, st)
	if release == nil {
		return nil
	}
	base := release.Spec
	// The ttl comes from the newest release, which sets it even if it is rolled back.
	effective := &api.StackSpec{
		Name: base.Name, Labels: base.Labels, Notify: base.Notify, Services: effectiveServices(v, st.Name, release),
		Networks: base.Networks, Volumes: base.Volumes, Secrets: base.Secrets, Configs: base.Configs,
		OnFailure: base.OnFailure, MaxParallel: base.MaxParallel, Ttl: ttlOf(v, st.Name), Cluster: base.Cluster,
	}
	for _, svc := range v.ServicesOf(st.Name) {
		if svc.Removed {
			continue
		}
		ofItsVersion := v.StackOf(svc, svc.Version) // as declared by the release that brought the service's version
		switch {
		case svc.Release > release.Number:
			// A later release has updated the service before it failed, so its objects replace the current release's.
			copyUsedObjects(effective, svc.Spec, ofItsVersion)
		case hasEndedWithoutSuccess(release):
			// No release has succeeded, so base is the newest. Suppose that it drops a secret of web, and fails before
			// web is updated. Then web still needs the earlier declaration of that secret.
			copyUsedObjects(effective, svc.Spec, ofItsVersion)
			// Here, base is the later declaration, so it wins where both have an object.
			copyUsedObjects(effective, svc.Spec, base)
		}
	}
	dropOrphanedBackups(effective)
	repairHistories(effective, base)
	return effective
}

// effectiveServices returns the spec that each service of a stack runs or is being updated to, given the stack's
// current release.
func effectiveServices(v state.View, stack string, release *api.Release) (services []*api.ServiceSpec) {
	isDeclared := map[string]bool{}
	for _, svc := range release.Spec.Services {
		isDeclared[svc.Name] = true
	}
	for _, svc := range v.ServicesOf(stack) {
		awaitsRemoval := !isDeclared[svc.Name] && release.Outcome == "" // a release removes services last
		if svc.Removed || awaitsRemoval {
			continue
		}
		// A service only gets its new spec when its rollout starts. While that waits for its turn, only r.To has it.
		r := v.Rollout(svc.RolloutId)
		isRollingForward := r.GetOutcome() == "" && r.GetPhase() == api.PhaseForward
		if isRollingForward && r.To != nil {
			services = append(services, r.To)
		} else {
			services = append(services, svc.Spec)
		}
	}
	return services
}

// dropOrphanedBackups removes the backup from each volume that its service no longer mounts, and that nothing writes
// to. That happens if a failed release has taken the volume away from the service, while the current release still
// declares the backup. The spec would be invalid, which would prevent scaling and restarts. Existing backups stay.
func dropOrphanedBackups(s *api.StackSpec) {
	for _, vol := range s.Volumes {
		writes := func(m *api.Mount) bool { return m.Source == vol.Name && !m.ReadOnly }
		needsBackup := func(svc *api.ServiceSpec) bool {
			isItsService := svc.Name == vol.Backup.Service && spec.Mounts(svc.Task, vol.Name)
			return isItsService || slices.ContainsFunc(svc.Task.GetMounts(), writes)
		}
		// Programs lists sidecars as services, so that their mounts count too.
		if vol.Backup != nil && !slices.ContainsFunc(spec.Programs(s).Services, needsBackup) {
			withoutBackup := proto.CloneOf(vol)
			withoutBackup.Backup = nil
			s.Volumes = withObject(s.Volumes, []*api.VolumeSpec{withoutBackup}, vol.Name)
		}
	}
}

// repairHistories replaces the histories that only fit another release. For example, a failed release has updated the
// archive to record a new volume, but hasn't reached the database that would mount it. The spec would be invalid, which
// would prevent scaling and restarts. base is the spec of the current release.
func repairHistories(s, base *api.StackSpec) {
	for _, vol := range s.Volumes {
		if spec.WhyHistoryIsInvalid(s, vol) == "" {
			continue
		}
		// The earlier declaration comes first, because a restore of the stack would overwrite an ordinary volume.
		repaired := proto.CloneOf(vol)
		repaired.History = spec.DeclaredVolume(base, vol.Name).GetHistory()
		if spec.WhyHistoryIsInvalid(s, repaired) != "" {
			repaired.History = nil
		}
		s.Volumes = withObject(s.Volumes, []*api.VolumeSpec{repaired}, vol.Name)
	}
}

// copyUsedObjects puts into s what a service uses of the spec of another release, replacing objects of the same name.
func copyUsedObjects(s *api.StackSpec, svc *api.ServiceSpec, from *api.StackSpec) {
	for _, name := range svc.Task.GetNetworks() {
		s.Networks = withObject(s.Networks, from.GetNetworks(), name)
	}
	for _, m := range svc.Task.GetMounts() {
		s.Volumes = withObject(s.Volumes, from.GetVolumes(), m.Source)
		for _, ref := range spec.DeclaredVolume(from, m.Source).GetFiles() {
			s.Configs = withObject(s.Configs, from.GetConfigs(), ref.Name)
		}
	}
	for _, ref := range svc.Task.GetSecrets() {
		s.Secrets = withObject(s.Secrets, from.GetSecrets(), ref.Name)
	}
	for _, ref := range svc.Task.GetConfigs() {
		s.Configs = withObject(s.Configs, from.GetConfigs(), ref.Name)
	}
}

// withObject returns a copy of a sorted list that has the object of that name from others, if there is one.
func withObject[T interface{ GetName() string }](list, others []T, name string) []T {
	isIt := func(x T) bool { return x.GetName() == name }
	if i := slices.IndexFunc(others, isIt); i >= 0 {
		list = append(slices.DeleteFunc(slices.Clone(list), isIt), others[i])
		slices.SortFunc(list, func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) })
	}
	return list
}

// Running returns the Effective spec of the stack with a name, or nil if it doesn't exist or was removed.
func Running(v state.View, stack string) *api.StackSpec {
	if st := v.Stack(stack); st != nil && !st.Removed {
		return Effective(v, st)
	}
	return nil
}
