package draft

import (
	"bytes"
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// A writable folder of a Compose project, such as ./uploads, becomes a volume whose spec lists the folder's files. Each
// file's content is a config of the stack. Checkouts of one project differ: a laptop has the uploads and settings that
// Git ignores, and CI doesn't. A deployment from CI must not delete those.
//
// So a release goes on declaring the deployed files that its checkout lacks, unless its request prunes them. That way,
// rollbacks and new copies of the volume have those files too. The engine never asks Git. The CLI does, and adds the
// files that Git shows as deleted to those that the operator names with --prune (cmd/orch/deploy/prune.go).

// projectMount is a mount of a Compose service whose volume may follow a folder of the project.
type projectMount struct {
	service *api.ServiceSpec
	mount   *api.Mount
	volume  *api.VolumeSpec
}

// projectMounts returns such mounts of a stack, which may be nil. Those through which an operator can change the volume
// come first. A volume has no files if it is an ordinary one, or if its folder is empty or too large for now. The order
// matters because messages advise commands for the first mount of a volume.
func projectMounts(stack *api.StackSpec) []projectMount {
	var writable, others []projectMount
	for _, svc := range stack.GetServices() {
		// The Compose importer sets this label. A service without it comes from a playbook, or still has the
		// translation of 0.1.0, in which no volume follows a folder.
		if svc.Labels[spec.CorrectedLabel] == "" {
			continue
		}
		for _, m := range svc.Task.GetMounts() {
			vol := spec.DeclaredVolume(stack, m.Source)
			if m.Type != api.MountVolume || vol == nil {
				continue
			}
			if m.ReadOnly || svc.Mode == api.ModeJob {
				others = append(others, projectMount{svc, m, vol})
			} else {
				writable = append(writable, projectMount{svc, m, vol})
			}
		}
	}
	return append(writable, others...)
}

// oneForEachVolume returns the first mount of each volume.
func oneForEachVolume(mounts []projectMount) (first []projectMount) {
	seen := map[string]bool{}
	for _, at := range mounts {
		if !seen[at.volume.Name] {
			seen[at.volume.Name] = true
			first = append(first, at)
		}
	}
	return first
}

// keepMissingFiles adds the deployed files that a playbook's project lacks to its draft.
func (d *Draft) keepMissingFiles(v state.View) error {
	stack := d.Release.Spec
	mounts := projectMounts(stack)
	pruned, err := prunedPaths(stack.Name, mounts, d.prune)
	if err != nil || len(mounts) == 0 {
		return err
	}
	running := Running(v, stack.Name)
	for _, at := range oneForEachVolume(mounts) {
		vol := at.volume
		d.noteUselessPrunes(at, pruned[vol.Name], v.Releases(stack.Name))
		// from is the spec with the deployed files. It is an older one if the stack has dropped the volume, and now
		// mounts it again.
		from := running
		if spec.DeclaredVolume(running, vol.Name) == nil {
			from = lastToDeclare(v, stack.Name, vol.Name)
		}
		// A new volume has no deployed files to keep, and a playbook's volume never got any from a checkout.
		if !followsProject(from, vol.Name) {
			continue
		}
		deployed := spec.DeclaredVolume(from, vol.Name).Files
		// The CLI sends no files for a folder that is empty or too large, and has told the operator so. All deployed
		// files stay. Nothing is pruned here, because prunedPaths accepts no path in such a volume.
		if len(vol.Files) == 0 {
			d.carryFiles(vol, from, deployed)
			continue
		}
		missing := missingFiles(deployed, vol.Files, pruned[vol.Name])
		d.carryFiles(vol, from, missing)
		d.noteMissingFiles(at, missing) // this reads the files that carryFiles has added
	}
	return nil
}

// lastToDeclare returns the newest spec with a volume that its stack has stopped using, or nil if no copy is left.
func lastToDeclare(v state.View, stack, volume string) *api.StackSpec {
	if len(existingCopies(v, stack, volume)) == 0 {
		return nil
	}
	for _, r := range slices.Backward(v.Releases(stack)) {
		if spec.DeclaredVolume(r.Spec, volume) != nil {
			return r.Spec
		}
	}
	return nil
}

// followsProject reports whether a volume of a stack, which may be nil, has the files of a project's folder.
func followsProject(stack *api.StackSpec, volume string) bool {
	if len(spec.DeclaredVolume(stack, volume).GetFiles()) == 0 {
		return false
	}
	return slices.ContainsFunc(projectMounts(stack), func(at projectMount) bool { return at.volume.Name == volume })
}

// isAtOrBelow reports whether a clean path is another one, or inside it.
func isAtOrBelow(inner, outer string) bool {
	return inner == outer || strings.HasPrefix(inner, strings.TrimSuffix(outer, "/")+"/")
}

// missingFiles returns the deployed files that are only missing from a checkout. pruned is from prunedPaths.
func missingFiles(deployed, checkout []*api.FileRef, pruned []string) (missing []*api.FileRef) {
	for _, file := range deployed {
		if file.IsFolder {
			continue // nodes only remove a folder together with its last file
		}
		isPruned := slices.ContainsFunc(pruned, func(p string) bool { return isAtOrBelow("/"+file.Path, p) })
		if !isPruned && !hasReplacement(checkout, file.Path) && !isOutdatedJournal(deployed, checkout, file.Path) {
			missing = append(missing, file)
		}
	}
	return missing
}

// hasReplacement reports whether a checkout has something at a path, or a file in the place of one of its folders.
func hasReplacement(checkout []*api.FileRef, name string) bool {
	return slices.ContainsFunc(checkout, func(f *api.FileRef) bool {
		replacesFolder := !f.IsFolder && isAtOrBelow(name, f.Path)
		return replacesFolder || isAtOrBelow(f.Path, name)
	})
}

// journalSuffixes name the files that SQLite keeps beside a database, and DuckDB's .wal. They would corrupt any other
// version of it: https://www.sqlite.org/howtocorrupt.html#_mispairing_database_files_and_hot_journals
var journalSuffixes = []string{"-wal", "-shm", "-journal", ".wal"}

// isOutdatedJournal reports whether a deployed file belongs to a database that the checkout has another version of.
func isOutdatedJournal(deployed, checkout []*api.FileRef, name string) bool {
	for _, suffix := range journalSuffixes {
		if database, isJournal := strings.CutSuffix(name, suffix); isJournal {
			next := fileAt(checkout, database)
			return next != nil && next.Digest != fileAt(deployed, database).GetDigest()
		}
	}
	return false
}

func fileAt(files []*api.FileRef, name string) *api.FileRef {
	for _, f := range files {
		if f.Path == name {
			return f
		}
	}
	return nil
}

// carryFiles adds files that a volume has in an earlier spec to that volume of the draft, with their configs.
func (d *Draft) carryFiles(vol *api.VolumeSpec, from *api.StackSpec, files []*api.FileRef) {
	stack := d.Release.Spec
	withFiles := proto.CloneOf(vol)
	withFiles.Files = files
	if spec.CheckVolumeFiles(withFiles) != "" {
		// The volume has become external or unpinned, or has got a driver or options. Such a volume can't declare
		// files, so carrying them would make the spec invalid.
		return
	}
	for _, ref := range files {
		ref = proto.CloneOf(ref)
		config := proto.CloneOf(spec.Find(from.Configs, ref.Name))
		if namesake := spec.Find(stack.Configs, ref.Name); namesake != nil && namesake.Digest != config.Digest {
			config.Name += "-" + spec.Hash(ref)[:8] // another file of the project has got its name
			ref.Name = config.Name
		}
		stack.Configs = withObject(stack.Configs, []*api.ConfigSpec{config}, ref.Name)
		vol.Files = append(vol.Files, ref)
		// The file isn't part of this commit, so a later deployment must not take its absence for a deletion in Git.
		// Source isn't nil, because completePlaybook always sets it.
		d.Release.Source.Untracked = append(d.Release.Source.Untracked, path.Join(vol.Name, ref.Path))
	}

	// The order is part of the tasks' version. If the files are the deployed ones, no task must be replaced.
	deployed := proto.CloneOf(spec.DeclaredVolume(from, vol.Name)).Files
	differs := func(f *api.FileRef) bool { return !proto.Equal(f, fileAt(deployed, f.Path)) }
	if len(vol.Files) == len(deployed) && !slices.ContainsFunc(vol.Files, differs) {
		vol.Files = deployed
	}
}

// noteMissingFiles names the files that stay although the checkout lacks them, and how to delete them.
func (d *Draft) noteMissingFiles(at projectMount, missing []*api.FileRef) {
	var names []string
	for _, f := range missing {
		// A database that came with the first deployment holds production data by now, so the note doesn't suggest
		// pruning it.
		if !isOfDatabase(d.Release.Spec, at.volume, f.Path) {
			names = append(names, f.Path)
		}
	}
	if len(names) == 0 {
		return
	}
	example := shellwords.Quote(at.service.Name + ":" + path.Join(at.mount.Target, names[0]))
	d.warnf("note: this checkout lacks %s of %s, which orch keeps because "+
		"Git shows no deletion: to delete a file, name it or its folder when you deploy, as in `--prune %s`",
		quotedNames(names), describedName(at.volume.Name), example)
}

// isOfDatabase reports whether a file of a volume is an SQLite database, or one of the files beside that.
func isOfDatabase(stack *api.StackSpec, vol *api.VolumeSpec, name string) bool {
	for _, suffix := range journalSuffixes {
		name = strings.TrimSuffix(name, suffix)
	}
	content := spec.Find(stack.Configs, fileAt(vol.Files, name).GetName()).GetContent()
	return bytes.HasPrefix(content, []byte(sqliteHeader))
}

// quotedNames lists the first few of some paths.
func quotedNames(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, strconv.Quote(name))
	}
	return prose.First(maxNamed, quoted)
}
