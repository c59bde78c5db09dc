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

// scripts is the name of a folder of configs that orch's library declares. A newer library may change the files, and
// the liveness checks that run them. That would restart databases, so the services that share such a folder keep the
// deployed one until one of them is replaced anyway.
type scripts string

func (s scripts) has(config string) bool     { return strings.HasPrefix(config, string(s)+"/") }
func (s scripts) isFile(f *api.FileRef) bool { return s.has(f.Name) }

func (s scripts) isConfig(c *api.ConfigSpec) bool { return s.has(c.Name) }

// keepScripts gives a draft the deployed scripts where nothing else would replace their tasks.
func (d *Draft) keepScripts(old *api.StackSpec) {
	folders := map[scripts]bool{}
	for _, c := range d.Release.Spec.Configs {
		if folder := spec.ScriptFolder(c.Name, c.Origin); folder != "" {
			folders[scripts(folder)] = true
		}
	}
	for _, s := range slices.Sorted(maps.Keys(folders)) {
		if services := s.keep(old, d.Release.Spec, d.refresh); services != nil {
			d.warnf("note: a fix for the scripts of %s is waiting, because it "+
				"may need a restart. It comes with the next change that restarts %s, or when you deploy with "+
				"--refresh %[2]s.", prose.List(services), services[0])
		}
	}
}

// keep puts the scripts of old into next, and returns the services that keep them. It changes nothing and returns nil
// if the scripts are the same, or if one of those services is new, is replaced or is to be refreshed.
func (s scripts) keep(old, next *api.StackSpec, refresh []string) (services []string) {
	withOldScripts := map[*api.ServiceSpec]*api.TaskSpec{}
	scriptsDiffer := false
	for _, svc := range next.Services {
		if !slices.ContainsFunc(svc.Task.Configs, s.isFile) {
			continue
		}
		deployed := taskOf(old, svc.Name)
		if !s.isStored(deployed, old) || slices.Contains(refresh, svc.Name) {
			return nil
		}
		// task is what the service would run with the old scripts. If its version is the deployed one, nothing but the
		// scripts has changed. Scripts are files that tasks reload, so a change to them shows in the revision.
		task := s.withFilesOf(deployed, svc.Task)
		withOldScripts[svc] = task
		if !spec.SameRevision(&api.ServiceSpec{Task: task}, svc) {
			scriptsDiffer = true
		}
		if svc.Mode == api.ModeJob {
			continue // it shares the services' configs, but replacing it is no reason to restart them
		}
		if spec.Version(task) != spec.Version(deployed) {
			return nil // the service is replaced anyway, so all get the new scripts
		}
		services = append(services, svc.Name)
	}
	// A liveness check isn't part of the revision, so a change to the check alone is deployed.
	if !scriptsDiffer || services == nil {
		return nil
	}
	// The services share the configs, so either all of them keep the old scripts or none does.
	for svc, task := range withOldScripts {
		svc.Task = task
	}
	next.Configs = slices.DeleteFunc(next.Configs, s.isConfig)
	for _, c := range old.Configs {
		if s.isConfig(c) {
			next.Configs = append(next.Configs, proto.CloneOf(c))
		}
	}
	spec.Normalize(next)
	return services
}

// isStored reports whether a task has scripts, and its stack has their contents. After a release that failed halfway,
// the stack may have others.
func (s scripts) isStored(t *api.TaskSpec, stack *api.StackSpec) bool {
	files := filter(t.GetConfigs(), s.isFile)
	for _, f := range files {
		if spec.Find(stack.Configs, f.Name).GetDigest() != f.Digest {
			return false
		}
	}
	return len(files) > 0
}

// withFilesOf returns a copy of t with the scripts of the deployed task.
func (s scripts) withFilesOf(deployed, t *api.TaskSpec) *api.TaskSpec {
	deployed, t = proto.CloneOf(deployed), proto.CloneOf(t)
	// The library's check belongs to its scripts. A check that the playbook sets or removes is a real change.
	if s.isLivenessOf(deployed) && s.isLivenessOf(t) {
		t.Liveness = deployed.Liveness
	}
	// A tag that runs without a digest gets one when its tasks are replaced. If only the new scripts have caused
	// that, the digest must not replace the tasks either.
	if deployed.Image == spec.Tag(t.Image) && t.Pull != api.PullAlways {
		t.Image = deployed.Image
	}
	t.Configs = append(slices.DeleteFunc(t.Configs, s.isFile), filter(deployed.Configs, s.isFile)...)
	// Normalize sorts the task's configs, so that its version can be compared.
	spec.Normalize(&api.StackSpec{Services: []*api.ServiceSpec{{Task: t}}})
	return t
}

// isLivenessOf reports whether the scripts decide a task's liveness check: it has none, or it runs one of them.
func (s scripts) isLivenessOf(t *api.TaskSpec) bool {
	return t.Liveness == nil || slices.ContainsFunc(t.Configs, func(f *api.FileRef) bool {
		return s.isFile(f) && slices.Contains(t.Liveness.Command, f.Path)
	})
}
