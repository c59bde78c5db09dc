package state

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// Loader is a service with its mount of a volume. Its task loads a dump into a folder that stands in for the volume.
type Loader struct {
	Service  *api.Service
	Volume   string // id
	Mount    *api.Mount
	Names    api.TaskNames   // with which the mount names the volume
	Declared *api.VolumeSpec // may be nil
	Command  []string        // reads the dump
}

// LoaderOf returns the loader for a run that RunsTasks. It belongs to the volume that a restore fills, unless no
// service there can load the dump; then it belongs to the volume that the backup is from. What the stacks declare now
// comes first, so that a command or a service can be corrected.
func (v View) LoaderOf(run *api.BackupRun) (*Loader, error) {
	b := run.Backup
	name, command := cmp.Or(run.Spec.GetService(), b.GetSpec().GetService()), b.GetSpec().GetRestore()
	var source *Loader
	for _, l := range v.mountsOf(run.Subject, b, b.NodeName) {
		if name = cmp.Or(l.Declared.GetBackup().GetService(), name); l.Command != nil {
			command = l.Command
		}
		if l.Service.Name == name {
			source = l
		}
	}
	chosen, into := source, run.Subject
	if run.Kind == api.RunRestore {
		id, _, _ := strings.Cut(run.VolumeKey, api.VolumeKeys(""))
		if into = cmp.Or(id, into); into != run.Subject || source == nil {
			chosen = cmp.Or(bestLoader(v.mountsOf(into, b, run.NodeName), source, name), source)
		}
	}
	if chosen == nil {
		stack, volume, _ := strings.Cut(into, "/")
		return nil, fmt.Errorf("backup %s needs the service %q that mounts volume %s, and stack %s has none: deploy a "+
			"playbook with it, then try again", b.ShortID(), name, volume, stack)
	}
	if chosen.Names.ID = run.Subject + "#" + run.Id; chosen.Command == nil {
		chosen.Command = command
	}
	return chosen, nil
}

// bestLoader returns the one that should load a dump which a service with a name has made, or nil if that isn't clear.
// source is nil if that service no longer mounts its volume.
func bestLoader(all []*Loader, source *Loader, name string) *Loader {
	var writers []*Loader
	for _, l := range all {
		if l.Command != nil && l.Declared.Backup.Service == l.Service.Name {
			return l
		}
		if !l.Mount.ReadOnly && l.Service.Spec.Mode != api.ModeJob {
			writers = append(writers, l)
		}
	}
	// These get the source's command, which a program that only looks at the files, such as a file browser, can't run.
	for _, suits := range []func(*Loader) bool{
		func(l *Loader) bool { return l.Service.Name == name },
		func(l *Loader) bool { return source == nil || l.program() == source.program() },
		func(l *Loader) bool { return source != nil && spec.Overlap(l.Mount.Target, source.Mount.Target) },
	} {
		if i := slices.IndexFunc(writers, suits); i >= 0 && !slices.ContainsFunc(writers[i+1:], suits) {
			return writers[i]
		}
	}
	return nil
}

// program returns the name of the service's image without its registry and version, or else its command.
func (l *Loader) program() string {
	task := l.Service.Spec.Task
	if task.Image == "" || strings.HasPrefix(task.Image, "build:") {
		return cmp.Or(spec.Tag(task.Image), strings.Join(task.Command, " "))
	}
	name, _, _ := strings.Cut(path.Base(spec.Tag(task.Image)), ":")
	return name
}

// mountsOf returns a loader for each service that mounts a volume on a node. They only have a command if the volume
// declares a dump.
func (v View) mountsOf(id string, b *api.Backup, node string) (all []*Loader) {
	stack, volume, _ := strings.Cut(id, "/")
	labels, newest := v.NodeNamed(node).GetLabels(), v.Release(stack, v.Stack(stack).GetRelease()).GetSpec()
	names := api.TaskNames{Node: node, Stack: stack, Label: func(name string) string { return labels[name] }}
	isData := func(m *api.Mount) bool { return m.Type == api.MountVolume && names.Fill(m.Source) == volume }
	for _, svc := range v.ServicesOf(stack) {
		names.Service = svc.Name
		for _, names.Slot = range likelySlots(b, svc.Spec, node) {
			i := slices.IndexFunc(svc.Spec.GetTask().GetMounts(), isData)
			if i < 0 || svc.Removed {
				continue
			}
			l := &Loader{Service: svc, Volume: id, Mount: svc.Spec.Task.Mounts[i], Names: names}
			l.Declared = spec.DeclaredVolume(newest, l.Mount.Source)
			if declared := l.Declared.GetBackup(); declared.GetConsistency() == api.ConsistencyDump {
				l.Command = declared.Restore
			}
			all = append(all, l)
			break
		}
	}
	return all
}

// likelySlots returns the values of the placeholder for the slot that a backup may be for, the most likely one first.
func likelySlots(b *api.Backup, s *api.ServiceSpec, node string) (all []string) {
	if s.Mode == api.ModeGlobal {
		return []string{node}
	}
	if _, slot, ok := strings.Cut(b.Copy, "."); ok {
		all = append(all, slot)
	}
	for i := range max(1, int(spec.MaxReplicas(s))) {
		all = append(all, strconv.Itoa(i+1))
	}
	return all
}
