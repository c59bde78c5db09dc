package draft

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A writable folder of a Compose project is a volume that follows the project: an edit replaces the tasks that mount
// it, and their nodes deliver it before they start.

// takeProjectFiles gives the volumes of a draft the files that a service had in them in a spec, which may be nil.
// A playbook only gets those that it lacks, because its folder is empty or too large for now.
func (d *Draft) takeProjectFiles(from *api.StackSpec, service string) {
	stack, was := d.Release.Spec, spec.Find(from.GetServices(), service)
	for _, m := range was.GetTask().GetMounts() {
		old, vol := spec.ProjectVolume(from, was, m), spec.DeclaredVolume(stack, m.Source)
		if old == nil || vol == nil || !d.isRollback && len(vol.Files) > 0 {
			continue
		}
		if vol.Files = proto.CloneOf(old).Files; spec.CheckVolumeFiles(vol) != "" {
			vol.Files = nil
		}
		for _, f := range vol.Files {
			config := proto.CloneOf(spec.Find(from.Configs, f.Name))
			stack.Configs = with(stack.Configs, []*api.ConfigSpec{config}, f.Name)
		}
	}
}

// hashProjectFiles sets Mount.files. Where an earlier version has deployed the same files, it only does so if the
// service's tasks are replaced anyway. old may be nil.
func (d *Draft) hashProjectFiles(v state.View, old *api.StackSpec, svc *api.ServiceSpec, isReplaced bool) {
	hash := func(vol *api.VolumeSpec) string { return spec.Hash(&api.VolumeSpec{Files: vol.GetFiles()})[:12] }
	for _, m := range svc.Task.GetMounts() {
		vol := spec.ProjectVolume(d.Release.Spec, svc, m)
		if vol == nil || d.bundle == nil && (!d.isRollback || m.Files == "") {
			continue
		}
		isHashed := mountAt(taskOf(old, svc.Name), path.Clean(m.Target)).GetFiles() != ""
		if isHashed || !hasOldNodes(v) && (isReplaced || hash(vol) != hash(spec.DeclaredVolume(old, m.Source))) {
			m.Files = hash(vol)
		}
	}
}

// dataPath matches the usual places of data. A program may not write there until it stops, as Redis does.
var dataPath = regexp.MustCompile(`(?i)^/var/lib/|(data|db|database|state|storage|store|saves?)(/|$)`)

// followProjects decides how the services with such volumes are replaced, once the rest of their tasks is known.
func (b *Builder) followProjects(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	for _, svc := range d.Release.Spec.Services {
		if svc.Labels[spec.CorrectedLabel] == "" {
			continue
		}
		was := spec.Find(old.GetServices(), svc.Name)
		isReplaced := was == nil || spec.Version(was.Task) != spec.Version(svc.Task)
		d.hashProjectFiles(v, old, svc, isReplaced)
		rest := &api.TaskSpec{Devices: svc.Task.Devices, Mounts: slices.Clone(svc.Task.Mounts)}
		rest.Mounts = slices.DeleteFunc(rest.Mounts, func(m *api.Mount) bool {
			return m.Files != "" && !dataPath.MatchString(m.Target)
		})
		mayOverlap, order := spec.Exclusive(rest) == "", api.OrderStopFirst
		switch {
		case !mayOverlap || !svc.Update.GetOverlapIfUnwritten():
		case !isReplaced:
			order = was.Update.GetOrder()
		case was == nil || b.hasOnlyRead(ctx, d, was, svc):
			order = api.OrderStartFirst
		}
		for _, p := range []**api.RolloutPolicy{&svc.Update, &svc.Rollback} {
			if (*p).GetOverlapIfUnwritten() {
				*p = proto.CloneOf(*p)
				(*p).Order, (*p).OverlapIfUnwritten = order, mayOverlap
			}
		}
	}
}

// hasOnlyRead reports whether the tasks of was have written to none of the volumes that svc may write to.
func (b *Builder) hasOnlyRead(ctx context.Context, d *Draft, was, svc *api.ServiceSpec) bool {
	stack := d.Release.Spec
	for _, m := range was.Task.Mounts {
		vol := spec.ProjectVolume(stack, svc, m)
		if vol == nil || m.ReadOnly {
			continue
		}
		// Without the draft's own files, by which a plan could test guesses about a volume's content.
		versions := spec.FileVersions(&api.VolumeSpec{Name: vol.Name}, b.View().Releases(stack.Name)...)
		err := b.checkUnwritten(ctx, spec.ServiceID(stack.Name, svc.Name), path.Clean(m.Target), versions)
		if err != nil && !errors.Is(err, errWritten) {
			d.Warnings = append(d.Warnings, fmt.Sprintf("note: %s stops before it is replaced, because it is "+
				"unknown whether it writes to %s: %v", svc.Name, m.Target, err))
		}
		if err != nil {
			return false
		}
	}
	return true
}
