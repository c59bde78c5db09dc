package draft

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
)

// scriptFolder is the name of a folder of configs that orch's library declares. A newer library may change the files,
// and the liveness checks that run them. That would restart databases, so the services that share such a folder keep
// the deployed one until one of them is replaced anyway.
type scriptFolder string

func (s scriptFolder) has(config string) bool     { return strings.HasPrefix(config, string(s)+"/") }
func (s scriptFolder) isFile(f *api.FileRef) bool { return s.has(f.Name) }

func (s scriptFolder) isConfig(c *api.ConfigSpec) bool { return s.has(c.Name) }

// keepScripts gives a draft the deployed scripts where nothing else would replace their tasks.
func (d *Draft) keepScripts(old *api.StackSpec) {
	folders := map[scriptFolder]bool{}
	for _, c := range d.Release.Spec.Configs {
		if folder := spec.ScriptFolder(c.Name, c.Origin); folder != "" {
			folders[scriptFolder(folder)] = true
		}
	}
	for _, s := range slices.Sorted(maps.Keys(folders)) {
		if services := s.servicesThatWait(old, d.Release.Spec, d.refresh); len(services) > 0 {
			s.restore(old, d.Release.Spec)
			d.warnf("note: a fix for the scripts of %s is waiting, because it "+
				"may need a restart. It comes with the next deployment that restarts %s, or when you deploy "+
				"with --refresh %[2]s.", prose.List(services), services[0])
		}
	}
}

// usersIn returns the services and jobs of a stack that get the scripts.
func (s scriptFolder) usersIn(stack *api.StackSpec) []*api.ServiceSpec {
	return filter(stack.Services, func(svc *api.ServiceSpec) bool {
		return slices.ContainsFunc(svc.Task.Configs, s.isFile)
	})
}

// servicesThatWait returns the services in which nothing but the scripts would change. They share the configs, so if
// one of them is new, replaced or refreshed, all get the new scripts and none waits.
func (s scriptFolder) servicesThatWait(old, next *api.StackSpec, refresh []string) (services []string) {
	scriptsDiffer := false
	for _, svc := range s.usersIn(next) {
		deployed := taskOf(old, svc.Name)
		if !s.isStored(deployed, old) || slices.Contains(refresh, svc.Name) {
			return nil
		}
		withOldScripts := s.withDeployedScripts(deployed, svc.Task)
		// Scripts are files that tasks reload, so a change to them shows in the revision.
		if spec.Revision(withOldScripts).GetId() != spec.Revision(svc.Task).GetId() {
			scriptsDiffer = true
		}
		if svc.Mode == api.ModeJob {
			continue // replacing a job is no reason to restart the services
		}
		if isNewVersion(deployed, withOldScripts) {
			return nil
		}
		services = append(services, svc.Name)
	}
	if !scriptsDiffer {
		return nil // a change to the liveness check alone is deployed
	}
	return services
}

// restore puts the scripts of old into next.
func (s scriptFolder) restore(old, next *api.StackSpec) {
	for _, svc := range s.usersIn(next) {
		svc.Task = s.withDeployedScripts(taskOf(old, svc.Name), svc.Task)
	}
	next.Configs = slices.DeleteFunc(next.Configs, s.isConfig)
	for _, c := range filter(old.Configs, s.isConfig) {
		next.Configs = append(next.Configs, proto.CloneOf(c))
	}
	spec.Normalize(next)
}

// isStored reports whether a task has scripts, and its stack has their contents. After a release that failed halfway,
// the stack may have others.
func (s scriptFolder) isStored(t *api.TaskSpec, stack *api.StackSpec) bool {
	files := filter(t.GetConfigs(), s.isFile)
	for _, f := range files {
		if spec.Find(stack.Configs, f.Name).GetDigest() != f.Digest {
			return false
		}
	}
	return len(files) > 0
}

// withDeployedScripts returns a copy of t as it would be if the library hadn't changed the scripts.
func (s scriptFolder) withDeployedScripts(deployed, t *api.TaskSpec) *api.TaskSpec {
	deployed, t = proto.CloneOf(deployed), proto.CloneOf(t)
	// The library's check belongs to its scripts. A check that the playbook sets or removes is a real change.
	if s.decidesLiveness(deployed) && s.decidesLiveness(t) {
		t.Liveness = deployed.Liveness
	}
	keepPasswordReloads(deployed, t)
	// A tag that runs without a digest gets one when its tasks are replaced. If only the new scripts have caused
	// that, the digest must not replace the tasks either.
	if deployed.Image == spec.WithoutDigest(t.Image) && t.Pull != api.PullAlways {
		t.Image = deployed.Image
	}
	t.Configs = append(slices.DeleteFunc(t.Configs, s.isFile), filter(deployed.Configs, s.isFile)...)
	// Normalize sorts the task's configs, so that its version can be compared.
	spec.Normalize(&api.StackSpec{Services: []*api.ServiceSpec{{Task: t}}})
	return t
}

// decidesLiveness reports whether the scripts decide a task's liveness check: it has none, or it runs one of them.
func (s scriptFolder) decidesLiveness(t *api.TaskSpec) bool {
	return t.Liveness == nil || slices.ContainsFunc(t.Configs, func(f *api.FileRef) bool {
		return s.isFile(f) && slices.Contains(t.Liveness.Command, f.Path)
	})
}
