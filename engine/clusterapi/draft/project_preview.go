package draft

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// A writable folder of a Compose project is a volume, into which nodes deliver the project's edits. They hold back
// edits that could damage what tasks have written, so only a node can tell what a release will do to its copy. This
// file asks in two cases: the folder's files have changed, or its mount gets :ro, which replaces the volume with the
// checkout's files as configs.

const (
	// previewTimeout is how long nodes may take to say what a release would do to the volumes of a project's folders.
	previewTimeout = 5 * time.Second
	// keepsDataSet is the command set since which agents hold changes back from data, and can say so in advance.
	keepsDataSet = 14
)

var errOldAgent = errors.New("its orch is too old to keep new files away from data, so run `orch upgrade` first")

// folderPreview is one copy of a project's folder, with what its node says that the release would do to it.
type folderPreview struct {
	projectMount
	stack *api.StackSpec // that declares the mount
	row   *api.Volume

	answer *api.FolderPreview
	err    error
}

// previewProjects says what a draft does to the existing copies of a project's writable folders. It changes nothing:
// nodes decide when a task starts, and tasks may write until then.
func (b *Builder) previewProjects(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	stack := d.Release.Spec
	edited := previewsOf(v, stack, editedFolders(old, stack))
	madeReadOnly := foldersMadeReadOnly(old, stack)
	// Only old still has these mounts. If old is nil, there are none.
	readOnly := previewsOf(v, old, madeReadOnly)
	for _, folder := range madeReadOnly {
		d.noteFilesLeftBehind(folder)
	}

	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, p := range slices.Concat(edited, readOnly) {
		asking.Go(func() { p.answer, p.err = b.askAboutFolder(ctx, v, d, p) })
	}
	asking.Wait()

	for _, p := range edited {
		d.warn(p.describeDelivery()...)
	}
	for _, p := range readOnly {
		if text := p.describeHiddenData(); text != "" {
			d.addRisk(api.RiskEmptyData, text)
		}
	}
}

// editedFolders returns the mounts of next whose files differ from those in old, which may be nil.
func editedFolders(old, next *api.StackSpec) (edited []projectMount) {
	for _, folder := range projectMounts(next) {
		oldMount := mountAt(taskOf(old, folder.service.Name), path.Clean(folder.mount.Target))
		// A volume's Files lists its files, and a mount's Files is their hash.
		if len(folder.volume.Files) > 0 && folder.mount.Files != oldMount.GetFiles() {
			edited = append(edited, folder)
		}
	}
	return edited
}

// foldersMadeReadOnly returns the mounts of old, which may be nil, in whose place next has just the project's files.
func foldersMadeReadOnly(old, next *api.StackSpec) (replaced []projectMount) {
	for _, folder := range projectMounts(old) {
		task := taskOf(next, folder.service.Name)
		target := path.Clean(folder.mount.Target)
		if task != nil && mountAt(task, target) == nil && hasFileAt(task, target) {
			replaced = append(replaced, folder)
		}
	}
	return replaced
}

// noteFilesLeftBehind names the deployed files of a folder that becomes read-only, if the checkout lacks them.
func (d *Draft) noteFilesLeftBehind(old projectMount) {
	task := taskOf(d.Release.Spec, old.service.Name)
	var names []string
	for _, f := range old.volume.Files {
		if !f.IsFolder && !hasFileAt(task, path.Join(old.mount.Target, f.Path)) {
			names = append(names, f.Path)
		}
	}
	if len(names) > 0 {
		d.warnf("warning: with :ro, %s no longer gets %s at %s, which this "+
			"checkout lacks: add what it needs, or remove :ro", old.service.Name, quotedNames(names), old.mount.Target)
	}
}

// previewsOf returns an unanswered preview for each copy of the volumes at some mounts of a stack.
func previewsOf(v state.View, stack *api.StackSpec, mounts []projectMount) (all []*folderPreview) {
	for _, folder := range oneForEachVolume(mounts) {
		for _, row := range existingCopies(v, stack.Name, folder.volume.Name) {
			all = append(all, &folderPreview{projectMount: folder, stack: stack, row: row})
		}
	}
	return all
}

func (b *Builder) askAboutFolder(
	ctx context.Context, v state.View, d *Draft, p *folderPreview,
) (*api.FolderPreview, error) {
	node := v.Node(p.row.NodeId)
	switch {
	case d.isBlind: // the answer has the names of tasks' files, and would confirm guesses about their content
		return nil, errors.New("only operators who may deploy the stack can look into its volumes")
	case b.Nodes == nil || node.GetStatus() != api.NodeUp:
		return nil, errors.New("the node is not connected")
	case state.AgentSet(node) < keepsDataSet:
		return nil, errOldAgent
	}
	vol := spec.AssignedFolder(p.stack, p.volume, v.Releases(p.stack.Name))
	b.awaitSession(ctx, node)
	query := &api.FolderQuery{Row: p.row, Volume: vol}
	answer, err := b.Nodes.Ask(ctx, node.Id, &api.Ask{What: &api.Ask_Folder{Folder: query}})
	return answer.GetFolder(), err
}

func (p *folderPreview) describeCopy() string {
	return describedName(p.volume.Name) + " on " + p.row.NodeName
}

// describeDelivery says which files a copy gets and loses, and which changes are held back.
func (p *folderPreview) describeDelivery() (notes []string) {
	if p.err != nil {
		return []string{fmt.Sprintf("warning: cannot tell which of the project's changes reach %s: %v",
			p.describeCopy(), p.err)}
	}
	var changes []string
	if delivered := p.answer.GetDelivered(); len(delivered) > 0 {
		changes = append(changes, "gets the changes to "+quotedNames(delivered))
	}
	if deleted := p.answer.GetDeleted(); len(deleted) > 0 {
		changes = append(changes, "loses "+quotedNames(deleted))
	}
	if len(changes) > 0 {
		note := "note: " + p.describeCopy() + " " + strings.Join(changes, ", and ")
		if p.answer.Trash != "" {
			note += "; the node keeps the old files for 48 hours in " + p.answer.Trash
		}
		notes = append(notes, note)
	}
	for _, held := range p.answer.GetHeld() {
		text, advice := status.DescribeHeld(p.service, p.slot(), p.mount, held)
		// "They" are the tasks, and Causes has the paths at which their writes hold the new files back.
		if held.Hold == api.HoldReason_HOLD_REASON_NEW_FILE {
			text += " (they have added, changed or deleted " + quotedNames(p.answer.Causes) + ")"
		}
		notes = append(notes, fmt.Sprintf("warning: %s on %s: %s: %s", p.service.Name, p.row.NodeName, text, advice))
	}
	return notes
}

// slot returns the id of a slot of the service that uses the copy, or the service's id if it has none yet.
func (p *folderPreview) slot() string {
	service := spec.ServiceID(p.stack.Name, p.service.Name)
	for _, slot := range p.row.Slots {
		if strings.HasPrefix(slot, service+".") {
			return slot
		}
	}
	return service
}

// describeHiddenData names what a service stops seeing when the project's files replace a copy, or returns "".
func (p *folderPreview) describeHiddenData() string {
	var data string
	switch written := p.answer.GetWritten(); {
	case p.err != nil:
		data = fmt.Sprintf("anything that tasks have written there, which is unknown (%v)", p.err)
	case len(written) > 0:
		data = "what tasks have written there: " + quotedNames(written)
	default:
		return ""
	}
	return fmt.Sprintf("With :ro, %s only has this checkout's files at %s, and no longer sees %s. That stays "+
		"in %s: remove :ro to use it again, or save it with `orch volume export %s FILE --node %s`.",
		p.service.Name, p.mount.Target, data, p.describeCopy(), p.row.Id, p.row.NodeName)
}
