package draft

import (
	"fmt"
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
		if kept := s.keep(old, d.Release.Spec, d.refresh); kept != nil {
			d.Warnings = append(d.Warnings, fmt.Sprintf("note: a fix for the scripts of %s is waiting, because it "+
				"may need a restart. It comes with the next change that restarts %s, or when you deploy with "+
				"--refresh %[2]s.", prose.List(kept), kept[0]))
		}
	}
}

// keep puts the scripts of old into next, and returns the services that keep them. It changes nothing and returns nil
// if the scripts are the same, or if one of those services is new, is replaced or is to be refreshed.
func (s scripts) keep(old, next *api.StackSpec, refresh []string) (kept []string) {
	tasks, isSame := map[*api.ServiceSpec]*api.TaskSpec{}, true
	for _, svc := range next.Services {
		if !slices.ContainsFunc(svc.Task.Configs, s.isFile) {
			continue
		}
		was := taskOf(old, svc.Name)
		if !s.isStored(was, old) || slices.Contains(refresh, svc.Name) {
			return nil
		}
		tasks[svc] = s.withFilesOf(was, svc.Task)
		isSame = isSame && spec.SameRevision(&api.ServiceSpec{Task: tasks[svc]}, svc)
		if svc.Mode != api.ModeJob {
			if kept = append(kept, svc.Name); spec.Version(tasks[svc]) != spec.Version(was) {
				return nil
			}
		}
	}
	if isSame || kept == nil {
		return nil
	}
	for svc, t := range tasks {
		svc.Task = t
	}
	next.Configs = slices.DeleteFunc(next.Configs, s.isConfig)
	for _, c := range old.Configs {
		if s.isConfig(c) {
			next.Configs = append(next.Configs, proto.CloneOf(c))
		}
	}
	spec.Normalize(next)
	return kept
}

// isStored reports whether a task has scripts, and its stack has their contents. After a release that failed halfway,
// the stack may have others.
func (s scripts) isStored(t *api.TaskSpec, stack *api.StackSpec) bool {
	return slices.ContainsFunc(t.GetConfigs(), s.isFile) && !slices.ContainsFunc(t.Configs, func(f *api.FileRef) bool {
		return s.isFile(f) && spec.Find(stack.Configs, f.Name).GetDigest() != f.Digest
	})
}

// withFilesOf returns a copy of t with the scripts of the deployed task was.
func (s scripts) withFilesOf(was, t *api.TaskSpec) *api.TaskSpec {
	was, t = proto.CloneOf(was), proto.CloneOf(t)
	if s.isLivenessOf(was) && s.isLivenessOf(t) {
		t.Liveness = was.Liveness
	}
	if was.Image == spec.Tag(t.Image) && t.Pull != api.PullAlways { // only the new scripts have had it resolved
		t.Image = was.Image
	}
	isOther := func(f *api.FileRef) bool { return !s.isFile(f) }
	t.Configs = append(slices.DeleteFunc(t.Configs, s.isFile), slices.DeleteFunc(was.Configs, isOther)...)
	spec.Normalize(&api.StackSpec{Services: []*api.ServiceSpec{{Task: t}}})
	return t
}

// isLivenessOf reports whether the scripts decide a task's liveness check: it has none, or it runs one of them.
func (s scripts) isLivenessOf(t *api.TaskSpec) bool {
	return t.Liveness == nil || slices.ContainsFunc(t.Configs, func(f *api.FileRef) bool {
		return s.isFile(f) && slices.Contains(t.Liveness.Command, f.Path)
	})
}
