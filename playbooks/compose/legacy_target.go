// Legacy: which services keep the translation of builds before 0.1.0 (5521930), or of 0.1.0 (2a761d3).
//
// Releases store no Compose files, so the only way to recognize an unchanged service is to translate it the old way and
// to compare the result with what is deployed. A command calls ReadReleases and FindUnbuilt, imports the project, and
// passes the result to DropChanged.

package compose

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// earlierLabel is the label of a stack that lists the services in Target.EarlyServices.
const earlierLabel = "compose.earlier"

// ReadReleases sets what a target knows from the releases that the cluster keeps for Stack. That includes
// EarlyServices, IsEarlyStack, ReleasedServices and IsReleasedStack, which assume that no service has changed.
func (t *Target) ReadReleases(releases []*api.Release) {
	t.readHistory(releases)
	t.findReleased()
	if t.Stack == nil {
		return
	}
	if t.Stack.Labels[projectLabel] != "" {
		t.EarlyServices = strings.Fields(t.Stack.Labels[earlierLabel])
		return
	}
	// A stack from a Compose file only lacks that label if an early build has deployed it. A playbook that calls
	// compose() never has it, so the age of its releases has to tell.
	isEarly := func(r *api.Release) bool { return r.CausePhrase == nil } // early builds didn't have this field
	if spec.HasYAMLOrigin(t.Stack) || slices.ContainsFunc(releases, isEarly) {
		t.IsEarlyStack = true
		for _, s := range t.Stack.Services {
			t.EarlyServices = append(t.EarlyServices, s.Name)
		}
	}
}

// findReleased sets ReleasedServices and IsReleasedStack, assuming that no service has changed.
func (t *Target) findReleased() {
	for _, s := range t.Stack.GetServices() {
		// A service that was rolled back to a release of 0.1.0 lacks the label, but still mounts the volumes that it
		// has got for its image's VOLUMEs since. The old translation would drop those mounts.
		if s.Labels[translationLabel] == "" && len(spec.ImageVolumePaths(s.Task)) == 0 {
			t.ReleasedServices = append(t.ReleasedServices, s.Name)
		}
	}
	t.IsReleasedStack = t.Stack != nil && len(t.ReleasedServices) == len(t.Stack.Services)
}

// FindUnbuilt sets Unbuilt, assuming that no service has changed. 0.1.0 left out builds with named contexts or SSH
// access, and 0.2.0 those with a secret from a variable. Building them unasked would replace tasks. next is the result
// of an import without a target.
func (t *Target) FindUnbuilt(next *api.StackSpec) {
	isUnbuilt := map[string]bool{}
	for _, s := range spec.Programs(t.Stack).Services {
		isUnbuilt[s.Name] = s.Task.GetBuild() == nil
	}
	for _, s := range spec.Programs(next).Services {
		b := s.Task.GetBuild()
		// A stack whose releases have all failed may never have had the image, as nobody has built it.
		wasLeftOut := hasContextsOrSSH(b) || (hasSecretFromVariable(b) && t.hasSucceeded)
		if isUnbuilt[s.Name] && wasLeftOut {
			t.Unbuilt = append(t.Unbuilt, s.Name)
		}
	}
}

// Deferred counts the services and stacks that keep an older translation.
func (t *Target) Deferred() int {
	n := len(t.EarlyServices) + len(t.Unbuilt) + len(t.ReleasedServices)
	if t.IsEarlyStack {
		n++
	}
	if t.IsReleasedStack {
		n++
	}
	return n
}

// DropChanged takes the result of an import with this target, and ends the older translations of the services whose
// tasks it would replace anyway. It reports whether the target has changed, so that the project has to be imported
// again.
func (t *Target) DropChanged(next *api.StackSpec) bool {
	before := t.Deferred()
	if before == 0 {
		return false
	}
	old := asDeclared(t.Stack, next)
	next = asDeclared(next, next)
	isChanged := func(name string) bool {
		name, _, _ = strings.Cut(name, "/") // a sidecar changes with its service
		return !hasSameTasks(old, next, name)
	}
	t.EarlyServices = slices.DeleteFunc(t.EarlyServices, isChanged)
	t.Unbuilt = slices.DeleteFunc(t.Unbuilt, isChanged)
	t.ReleasedServices = slices.DeleteFunc(t.ReleasedServices, isChanged)
	if len(spec.Changes(old, next)) > 0 {
		t.IsEarlyStack = false
		t.IsReleasedStack = false
	}
	return t.Deferred() != before
}

// hasSameTasks reports whether a service would keep its tasks from one stack to the next.
func hasSameTasks(old, next *api.StackSpec, name string) bool {
	before := spec.Find(old.Services, name)
	after := spec.Find(next.Services, name)
	return before != nil && after != nil && spec.Version(before.Task) == spec.Version(after.Task)
}

// asDeclared returns a copy of a stack without what a cluster fills in, such as digests, so that it can be compared
// with evaluated, which no cluster has seen yet.
func asDeclared(s, evaluated *api.StackSpec) *api.StackSpec {
	s = proto.CloneOf(s)
	spec.Normalize(s)
	for _, secret := range s.Secrets {
		secret.Digest = ""
	}
	for _, c := range s.Configs {
		c.Content = nil // the cluster may have withheld it, and the digest says enough
	}
	for _, svc := range s.Services {
		spec.SetImageVolumes(s, svc, nil)
		// New defaults for these are no change to the file.
		svc.AtMostOne = false
		for _, policy := range []*api.RolloutPolicy{svc.Update, svc.Rollback} {
			if policy != nil {
				policy.Order, policy.OverlapIfUnwritten, policy.OverlapIfServing = "", false, false
			}
		}
	}
	for _, vol := range s.Volumes {
		if vol.Backup.GetAutomatic() {
			vol.Backup = nil
		}
	}
	programs := spec.Programs(evaluated).Services
	for _, svc := range spec.Programs(s).Services {
		i := slices.IndexFunc(programs, func(p *api.ServiceSpec) bool { return p.Name == svc.Name })
		if i < 0 {
			continue
		}
		resetToDeclared(svc.Task, programs[i].Task)
		for _, r := range svc.Routes {
			r.Digests, r.LastGoodPair = nil, nil
			r.HadNoTls = false
		}
	}
	return s
}

// resetToDeclared removes from a task what a cluster would add to declared: the count of `orch service restart`,
// digests and built images. Otherwise an unchanged service would seem changed, lose its older translation, and restart.
func resetToDeclared(task, declared *api.TaskSpec) {
	task.Generation = 0
	if spec.WithoutDigest(task.Image) == declared.Image {
		task.Image = declared.Image
	}
	if task.Build != nil {
		task.Image = spec.BuildName(task.Build)
		task.Images = nil
		task.Build = spec.WithoutCaches(task.Build)
	}
	for _, ref := range task.Secrets {
		ref.Digest = ""
		ref.DefaultMode = false
		// The engine may keep a former default for a file without a mode
		// (engine/clusterapi/draft/legacy_secret_mode.go), so such modes are cleared on both sides.
		hasDefaultMode := func(f *api.FileRef) bool { return f.Path == ref.Path && f.DefaultMode }
		if slices.ContainsFunc(declared.Secrets, hasDefaultMode) {
			ref.Mode = 0
		}
	}
}
