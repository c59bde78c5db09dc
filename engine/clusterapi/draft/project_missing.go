package draft

import (
	"path"
	"slices"
	"strconv"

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

// keepMissingFiles adds the deployed files that a playbook's project lacks to its draft.
func (d *Draft) keepMissingFiles(v state.View) error {
	stack := d.Release.Spec
	mounts := projectMounts(stack)
	pruned, err := prunedPaths(stack.Name, mounts, d.prune)
	if err != nil || len(mounts) == 0 {
		return err
	}
	running := Running(v, stack.Name)
	for _, folder := range oneForEachVolume(mounts) {
		vol := folder.volume
		d.noteUselessPrunes(folder, pruned[vol.Name], v.Releases(stack.Name))
		from := specWithDeployedFiles(v, stack.Name, running, vol.Name)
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
		d.noteMissingFiles(folder, missing) // it recognizes databases by the content that carryFiles has added
	}
	return nil
}

// specWithDeployedFiles returns the spec whose files a volume has, or nil. That is an older one than running if the
// stack has dropped the volume, but still has a copy.
func specWithDeployedFiles(v state.View, stack string, running *api.StackSpec, volume string) *api.StackSpec {
	if spec.DeclaredVolume(running, volume) != nil {
		return running
	}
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
	return slices.ContainsFunc(projectMounts(stack), func(m projectMount) bool { return m.volume.Name == volume })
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
func (d *Draft) noteMissingFiles(folder projectMount, missing []*api.FileRef) {
	var names []string
	for _, f := range missing {
		// A database that came with the first deployment holds production data by now, so the note doesn't suggest
		// pruning it.
		if !isOfDatabase(d.Release.Spec, folder.volume, f.Path) {
			names = append(names, f.Path)
		}
	}
	if len(names) == 0 {
		return
	}
	example := shellwords.Quote(folder.service.Name + ":" + path.Join(folder.mount.Target, names[0]))
	d.warnf("note: this checkout lacks %s of %s, which orch keeps because "+
		"Git shows no deletion: to delete a file, name it or its folder when you deploy, as in `--prune %s`",
		quotedNames(names), describedName(folder.volume.Name), example)
}

// quotedNames lists the first few of some paths.
func quotedNames(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, strconv.Quote(name))
	}
	return prose.First(maxNamed, quoted)
}
