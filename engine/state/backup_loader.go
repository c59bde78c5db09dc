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

// Which service loads a dump. A dump, such as the output of pg_dump, can't be restored by copying files. Instead, the
// node starts a scratch task of the database on an empty folder, and feeds the dump to the declared restore command.
//
// The origin is the volume that the dump was made of, and the destination is the volume that gets the data. Usually
// they are the same, and the service that made the dump also loads it. If a backup of prod/data is restored into
// staging/data, a service of staging should load it, because the data has to fit that service's image and settings.

// Loader is a service with its mount of a volume. Its task loads a dump into a folder that stands in for the volume.
type Loader struct {
	Service  *api.Service
	Volume   string // id
	Mount    *api.Mount
	Names    api.TaskNames   // with which the mount names the volume
	Declared *api.VolumeSpec // may be nil
	Command  []string        // reads the dump
}

// LoaderOf returns the loader for a run that starts scratch tasks (see RunsTasks), except for a replay.
func (v View) LoaderOf(run *api.BackupRun) (*Loader, error) {
	origin := v.originOfDump(run)
	loader, err := v.chooseLoader(run, origin)
	if err != nil {
		return nil, err
	}
	loader.Names.ID = run.Subject + "#" + run.Id // stands in for the id of a task
	loader.Command = origin.command
	if dump := loader.declaredDump(); dump != nil {
		loader.Command = dump.Restore
	}
	return loader, nil
}

// chooseLoader prefers a service of a restore's destination, and falls back to the origin's service.
func (v View) chooseLoader(run *api.BackupRun, origin dumpOrigin) (*Loader, error) {
	destination := destinationOf(run)
	if destination == run.Subject && origin.loader != nil {
		return origin.loader, nil
	}
	// The data goes to another volume, or the origin's service is gone, as after a rename.
	var candidates []*Loader
	if run.Kind == api.RunRestore {
		candidates = v.loadersOf(destination, run.Backup, run.NodeName)
	}
	if i := slices.IndexFunc(candidates, (*Loader).makesDumps); i >= 0 {
		return candidates[i], nil
	}
	writers := writersAmong(candidates)
	if similar := origin.counterpartAmong(writers); similar != nil {
		return similar, nil
	}
	if origin.loader != nil {
		return origin.loader, nil
	}
	return nil, noLoaderError(run, origin.service, writers)
}

// declaredDump returns the backup of the loader's volume if that is a dump with a restore command, or nil.
func (l *Loader) declaredDump() *api.BackupSpec {
	if backup := l.Declared.GetBackup(); backup.GetConsistency() == api.ConsistencyDump && backup.Restore != nil {
		return backup
	}
	return nil
}

func (l *Loader) makesDumps() bool { return l.declaredDump().GetService() == l.Service.Name }

// noLoaderError says why no service can load a run's dump, which was made by the named service.
func noLoaderError(run *api.BackupRun, service string, writers []*Loader) error {
	stack, volume, _ := strings.Cut(destinationOf(run), "/")
	var names []string
	for _, l := range writers {
		names = append(names, l.Service.Name)
	}
	if len(names) > 1 {
		return fmt.Errorf("cannot tell which service should load backup %s, because several services of stack %s "+
			"write to volume %s (%s): deploy a playbook that backs the volume up with a dump of one of them, "+
			"then try again", run.Backup.ShortID(), stack, volume, strings.Join(names, ", "))
	}
	return fmt.Errorf("backup %s needs the service %q that mounts volume %s, and stack %s has none: deploy a "+
		"playbook with it, then try again", run.Backup.ShortID(), service, volume, stack)
}

// writersAmong returns the loaders whose services run all the time and may write to the volume.
func writersAmong(all []*Loader) (writers []*Loader) {
	for _, l := range all {
		if !l.Mount.ReadOnly && l.Service.Spec.Mode != api.ModeJob {
			writers = append(writers, l)
		}
	}
	return writers
}

// dumpOrigin is how a dump is loaded on the volume that it was made of.
type dumpOrigin struct {
	service string   // the name of the service that makes the dumps
	command []string // reads the dump
	loader  *Loader  // nil if that service no longer mounts the volume
}

// originOfDump returns the origin of a run's backup. What the stack declares now takes precedence over what the run and
// the backup have recorded, so that a command or a service can be corrected.
func (v View) originOfDump(run *api.BackupRun) dumpOrigin {
	recorded := run.Backup.GetSpec()
	origin := dumpOrigin{service: cmp.Or(run.Spec.GetService(), recorded.GetService()), command: recorded.GetRestore()}
	for _, l := range v.loadersOf(run.Subject, run.Backup, run.Backup.NodeName) {
		// The loaders share the volume's declaration, so the first one settles the service before any is compared.
		origin.service = cmp.Or(l.Declared.GetBackup().GetService(), origin.service)
		if dump := l.declaredDump(); dump != nil {
			origin.command = dump.Restore
		}
		if l.Service.Name == origin.service {
			origin.loader = l
		}
	}
	return origin
}

// destinationOf returns the id of the volume for which a run loads its dump. Only a restore may name another one than
// the backup is from.
func destinationOf(run *api.BackupRun) string {
	separator := api.VolumeKeys("") // between the id and the number in the key of a row
	id, _, _ := strings.Cut(run.VolumeKey, separator)
	if run.Kind == api.RunRestore && id != "" {
		return id
	}
	return run.Subject
}

// counterpartAmong returns the only writer that resembles the origin's service: by its name, its program, or the path
// of its mount. It returns nil if that isn't clear, because another program, such as a file browser, couldn't run the
// origin's command.
func (origin dumpOrigin) counterpartAmong(writers []*Loader) *Loader {
	if named := onlyMatch(writers, func(l *Loader) bool { return l.Service.Name == origin.service }); named != nil {
		return named
	}
	source := origin.loader
	if source == nil { // there is nothing else to compare
		if len(writers) == 1 {
			return writers[0]
		}
		return nil
	}
	if similar := onlyMatch(writers, func(l *Loader) bool { return l.program() == source.program() }); similar != nil {
		return similar
	}
	return onlyMatch(writers, func(l *Loader) bool { return spec.Overlap(l.Mount.Target, source.Mount.Target) })
}

// onlyMatch returns the loader that matches, or nil if none or several do.
func onlyMatch(all []*Loader, matches func(*Loader) bool) *Loader {
	i := slices.IndexFunc(all, matches)
	if i < 0 || slices.ContainsFunc(all[i+1:], matches) {
		return nil
	}
	return all[i]
}

// program returns what a service runs, for comparing it with another: "postgres" for the image "docker.io/postgres:17".
// For an image that orch builds, it is the whole name without a digest, and for a process, it is the command.
func (l *Loader) program() string {
	task := l.Service.Spec.Task
	if task.Image == "" || strings.HasPrefix(task.Image, "build:") {
		return cmp.Or(spec.WithoutDigest(task.Image), strings.Join(task.Command, " "))
	}
	name, _, _ := strings.Cut(path.Base(spec.WithoutDigest(task.Image)), ":")
	return name
}

// loadersOf returns a loader for each service that mounts a volume on a node.
func (v View) loadersOf(id string, b *api.Backup, node string) (all []*Loader) {
	stack, volume, _ := strings.Cut(id, "/")
	labels := v.NodeNamed(node).GetLabels()
	// The restore command comes from the newest release, even if that was rolled back. The mounts are the present ones.
	newest := v.Release(stack, v.Stack(stack).GetRelease()).GetSpec()
	names := api.TaskNames{Node: node, Stack: stack, Label: func(name string) string { return labels[name] }}
	for _, svc := range v.ServicesOf(stack) {
		if svc.Removed {
			continue
		}
		// A mount may name its volume after the slot, so try the slots until one has this volume.
		for _, slot := range likelySlots(b, svc.Spec, node) {
			names.Service, names.Slot = svc.Name, slot
			mount := findMount(svc.Spec.GetTask(), names, volume)
			if mount == nil {
				continue
			}
			declared := spec.DeclaredVolume(newest, mount.Source)
			all = append(all, &Loader{Service: svc, Volume: id, Mount: mount, Names: names, Declared: declared})
			break
		}
	}
	return all
}

// findMount returns the mount of a task that names a volume once its placeholders are filled in, or nil.
func findMount(task *api.TaskSpec, names api.TaskNames, volume string) *api.Mount {
	for _, m := range task.GetMounts() {
		if m.Type == api.MountVolume && names.Fill(m.Source) == volume {
			return m
		}
	}
	return nil
}

// likelySlots returns the values of the placeholder for the slot that a backup may be for, the most likely one first.
func likelySlots(b *api.Backup, s *api.ServiceSpec, node string) (all []string) {
	if s.Mode == api.ModeGlobal {
		return []string{node}
	}
	// Copy is the id of the slot that was backed up, such as "shop/db.2". It is empty for the first slot.
	if _, slot, ok := strings.Cut(b.Copy, "."); ok {
		all = append(all, slot)
	}
	for i := range max(1, int(spec.MaxReplicas(s))) {
		all = append(all, strconv.Itoa(i+1))
	}
	return all
}
