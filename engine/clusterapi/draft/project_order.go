package draft

import (
	"bytes"
	"context"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// A service that writes to a volume normally stops before it is replaced, which means downtime. But Compose files often
// mount a folder of the project, such as ./html, without :ro although the program only reads it. If the file chooses no
// order, evaluation marks the policy with OverlapIfUnwritten, and this file chooses. New tasks start first if:
//  1. nothing but such folders keeps two tasks from running side by side (onlyWritesToProjects),
//  2. no file or setting suggests that a folder is for data (isMeantForData), and
//  3. the nodes confirm that the running tasks haven't written there (hasOnlyRead).
//
// A mount of such a folder has Mount.files, the hash of its files.

// followProjects sets the order of updates and rollbacks for the services of a Compose file. The rest of their tasks
// must be final, because the order is only chosen anew for a service whose tasks are replaced.
func (b *Builder) followProjects(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	for _, svc := range d.Release.Spec.Services {
		if svc.Labels[spec.CorrectedLabel] == "" {
			continue // it isn't from a Compose file, or has the translation of 0.1.0
		}
		running := spec.Find(old.GetServices(), svc.Name)
		// Edited folders have their new hash already (complete.go), so an edit counts as a new version here.
		isReplaced := running == nil || spec.Version(running.Task) != spec.Version(svc.Task)
		// Mounts that an earlier version of orch deployed have no hash. Adding one replaces the tasks, so an unedited
		// folder only gets it if they are replaced anyway. onlyWritesToProjects goes by that hash.
		if isReplaced {
			d.hashProjectFiles(v, old, svc, evenIfUnedited)
		} else {
			d.hashProjectFiles(v, old, svc, ifEdited)
		}

		// mayOverlap is condition 1 above, and isSafeToOverlap checks 2 and 3. Those are only checked for the update.
		// If its order is fixed, a rollback policy with OverlapIfUnwritten stops first.
		mayOverlap := onlyWritesToProjects(svc.Task) && !hasAlwaysStoppedFirst(old, running)
		order := api.OrderStopFirst
		if mayOverlap && svc.Update.GetOverlapIfUnwritten() {
			if !isReplaced {
				order = running.Update.GetOrder() // an unchanged file must plan no change
			} else if b.isSafeToOverlap(ctx, d, running, svc) {
				order = api.OrderStartFirst
				d.noteOverlap(svc)
			}
		}
		svc.Update = withOrder(svc.Update, order, mayOverlap)
		svc.Rollback = withOrder(svc.Rollback, order, mayOverlap)
	}
}

// hasObservedOrder reports whether the order of a service's updates depends on what its tasks have written.
func hasObservedOrder(svc *api.ServiceSpec) bool { return svc.Update.GetOverlapIfUnwritten() }

// withOrder returns a copy of a policy with an order, or the policy itself if the Compose file has chosen its order.
// Unless mayOverlap is set, the copy loses OverlapIfUnwritten, because its order doesn't depend on what tasks write.
func withOrder(policy *api.RolloutPolicy, order string, mayOverlap bool) *api.RolloutPolicy {
	if !policy.GetOverlapIfUnwritten() {
		return policy
	}
	policy = proto.CloneOf(policy)
	policy.Order = order
	policy.OverlapIfUnwritten = mayOverlap
	return policy
}

// dataPath matches the usual places of data. A program may not write there until it stops, as Redis does.
var dataPath = regexp.MustCompile(`(?i)^/var/lib/|(data|db|database|state|storage|store|saves?)(/|$)`)

// onlyWritesToProjects reports whether two tasks could run side by side if it weren't for a project's folders, and none
// of those is at a usual place of data.
func onlyWritesToProjects(task *api.TaskSpec) bool {
	// rest is the task without those folders. Exclusive names a mount or a device of it that two tasks can't share.
	rest := &api.TaskSpec{Devices: task.Devices}
	for _, m := range task.Mounts {
		if m.Files == "" || dataPath.MatchString(m.Target) {
			rest.Mounts = append(rest.Mounts, m)
		}
	}
	return spec.Exclusive(rest) == ""
}

// hasAlwaysStoppedFirst reports whether a deployed service, which may be nil, has a writable folder and a fixed order
// of stop-first. Earlier versions of orch deployed all such services that way. They keep the order, because their
// owners may rely on it without ever having had a reason to ask for it.
func hasAlwaysStoppedFirst(old *api.StackSpec, running *api.ServiceSpec) bool {
	if running.GetUpdate().GetOrder() != api.OrderStopFirst {
		return false
	}
	if running.Update.OverlapIfUnwritten || running.Rollback.GetOverlapIfUnwritten() {
		return false
	}
	return slices.ContainsFunc(running.Task.GetMounts(), func(m *api.Mount) bool {
		return !m.ReadOnly && spec.ProjectVolume(old, running, m) != nil
	})
}

// isSafeToOverlap reports whether nothing shows that a service keeps data in its project's folders. running may be nil.
func (b *Builder) isSafeToOverlap(ctx context.Context, d *Draft, running, svc *api.ServiceSpec) bool {
	stack := d.Release.Spec
	for _, m := range svc.Task.Mounts {
		vol := spec.ProjectVolume(stack, svc, m)
		if vol != nil && !m.ReadOnly && isMeantForData(stack, svc.Task, m, vol) {
			return false
		}
	}
	return running == nil || b.hasOnlyRead(ctx, d, running, svc)
}

// sqliteHeader starts every SQLite database: https://www.sqlite.org/fileformat.html#the_database_header
const sqliteHeader = "SQLite format 3\x00"

// dataSetting matches a setting that tells a program where to save, and captures the path: `dir ./`, `cd /redis`,
// `--data-dir=/app` or `STATE_FILE=/app/state.json`.
var dataSetting = regexp.MustCompile(
	`(?i)(?:(?:^|\s|--)(?:dir|cd)|(?:data|db|database|state|storage|save|dump|persistence)[-_.]?` +
		`(?:dir|directory|path|file|location))["']?[\s=:]+["']?([./][^\s"',;]*)`)

// isMeantForData reports whether a folder has a database, or its program is told to save there. That shows before the
// first write, which may only come when the task stops.
func isMeantForData(stack *api.StackSpec, task *api.TaskSpec, m *api.Mount, vol *api.VolumeSpec) bool {
	settings := slices.Concat(task.Entrypoint, task.Command)
	for name, value := range task.Env {
		settings = append(settings, name+"="+value)
	}
	for _, ref := range task.Configs {
		settings = append(settings, string(spec.Find(stack.Configs, ref.Name).GetContent()))
	}
	// The folder may hold the program's configuration, so its files are searched for settings too.
	for _, ref := range vol.Files {
		content := spec.Find(stack.Configs, ref.Name).GetContent()
		if bytes.HasPrefix(content, []byte(sqliteHeader)) {
			return true
		}
		// In the folder's own files, a relative path may mean that folder, as a start script can change to it first.
		isRelative := func(match [][]byte) bool { return match[1][0] == '.' }
		if slices.ContainsFunc(dataSetting.FindAllSubmatch(content, -1), isRelative) {
			return true
		}
		settings = append(settings, string(content))
	}
	for _, match := range dataSetting.FindAllStringSubmatch(strings.Join(settings, " "), -1) {
		if isAtOrBelow(path.Clean(match[1]), path.Clean(m.Target)) {
			return true
		}
	}
	return false
}

// noteOverlap states the two limits of starting first, which orch can't rule out by looking.
func (d *Draft) noteOverlap(svc *api.ServiceSpec) {
	var targets []string
	for _, m := range svc.Task.Mounts {
		if m.Files != "" && !m.ReadOnly {
			targets = append(targets, m.Target)
		}
	}
	if len(targets) == 0 || !d.isFromPlaybook() {
		return
	}
	d.warnf("note: the old and new tasks of %s share %s during an update, so the "+
		"old ones see its edits too: add :ro to prevent that, or set deploy.update_config.order to stop-first if the "+
		"program saves there when it stops", svc.Name, prose.List(targets))
}

// hasOnlyRead reports whether the running tasks have written to none of the project's folders. It goes by their own
// mounts, as that is where they could write, and skips volumes that aren't such folders in the draft.
func (b *Builder) hasOnlyRead(ctx context.Context, d *Draft, running, svc *api.ServiceSpec) bool {
	stack := d.Release.Spec
	for _, m := range running.Task.Mounts {
		vol := spec.ProjectVolume(stack, svc, m)
		if vol == nil || m.ReadOnly {
			continue
		}
		// A file counts as unwritten if some release has delivered that content. The draft's own files are left out,
		// because a plan could otherwise test guesses about the volume's content.
		versions := spec.FileVersions(&api.VolumeSpec{Name: vol.Name}, b.View().Releases(stack.Name)...)
		err := b.checkUnwritten(ctx, spec.ServiceID(stack.Name, svc.Name), path.Clean(m.Target), versions)
		if errors.Is(err, errWritten) {
			return false
		}
		if err != nil {
			d.warnf("note: %s stops before it is replaced, because it is "+
				"unknown whether it writes to %s: %v", svc.Name, m.Target, err)
			return false
		}
	}
	return true
}
