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

// folderQuestion is a question to a node about its copy of a project's folder, with the answer.
type folderQuestion struct {
	projectMount
	stack *api.StackSpec // that declares the mount
	row   *api.Volume

	answer *api.FolderPreview
	err    error
}

// previewProjects says what a draft does to the existing copies of a project's writable folders. It only adds warnings:
// nodes decide when a task starts, and tasks may write until then.
func (b *Builder) previewProjects(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	stack := d.Release.Spec
	edited := questionsAbout(v, stack, editedFolders(old, stack))
	madeReadOnly := foldersMadeReadOnly(old, stack)
	// Only old still has these mounts. If old is nil, there are none.
	readOnly := questionsAbout(v, old, madeReadOnly)
	for _, at := range madeReadOnly {
		d.noteFilesLeftBehind(at)
	}

	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, q := range slices.Concat(edited, readOnly) {
		asking.Go(func() { q.answer, q.err = b.askAboutFolder(ctx, v, d, q) })
	}
	asking.Wait()

	for _, q := range edited {
		d.warn(q.describeDelivery()...)
	}
	for _, q := range readOnly {
		if warning := q.describeHiddenData(); warning != "" {
			d.warn(warning)
		}
	}
}

// getsEdits reports whether nodes change a volume's files when a stack goes from one spec to the next.
func getsEdits(old, next *api.StackSpec, volume string) bool {
	return spec.DeliversEdits(next, volume) || spec.DeliversEdits(old, volume)
}

// editedFolders returns the mounts of next whose files differ from those in old, which may be nil.
func editedFolders(old, next *api.StackSpec) (edited []projectMount) {
	for _, at := range projectMounts(next) {
		oldMount := mountAt(taskOf(old, at.service.Name), path.Clean(at.mount.Target))
		// A volume's Files lists its files, and a mount's Files is their hash.
		if len(at.volume.Files) > 0 && at.mount.Files != oldMount.GetFiles() {
			edited = append(edited, at)
		}
	}
	return edited
}

// foldersMadeReadOnly returns the mounts of old, which may be nil, in whose place next has just the project's files.
func foldersMadeReadOnly(old, next *api.StackSpec) (replaced []projectMount) {
	for _, at := range projectMounts(old) {
		task := taskOf(next, at.service.Name)
		target := path.Clean(at.mount.Target)
		if task != nil && mountAt(task, target) == nil && hasFileAt(task, target) {
			replaced = append(replaced, at)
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

// questionsAbout returns a question for each copy of the volumes at some mounts of a stack.
func questionsAbout(v state.View, stack *api.StackSpec, mounts []projectMount) (all []*folderQuestion) {
	for _, at := range oneForEachVolume(mounts) {
		for _, row := range existingCopies(v, stack.Name, at.volume.Name) {
			all = append(all, &folderQuestion{projectMount: at, stack: stack, row: row})
		}
	}
	return all
}

func existingCopies(v state.View, stack, volume string) (rows []*api.Volume) {
	for _, row := range v.Copies(api.VolumeID(stack, volume)) {
		if row.Exists && !row.InTrash() {
			rows = append(rows, row)
		}
	}
	return rows
}

func (b *Builder) askAboutFolder(
	ctx context.Context, v state.View, d *Draft, q *folderQuestion,
) (*api.FolderPreview, error) {
	node := v.Node(q.row.NodeId)
	switch {
	case d.isBlind: // the answer has the names of tasks' files, and would confirm guesses about their content
		return nil, errors.New("only operators who may deploy the stack can look into its volumes")
	case b.Nodes == nil || node.GetStatus() != api.NodeUp:
		return nil, errors.New("the node is not connected")
	case state.AgentSet(node) < keepsDataSet:
		return nil, errOldAgent
	}
	vol := spec.AssignedFolder(q.stack, q.volume, v.Releases(q.stack.Name))
	b.awaitSession(ctx, node)
	query := &api.FolderQuery{Row: q.row, Volume: vol}
	answer, err := b.Nodes.Ask(ctx, node.Id, &api.Ask{What: &api.Ask_Folder{Folder: query}})
	return answer.GetFolder(), err
}

func (q *folderQuestion) describeCopy() string {
	return describedName(q.volume.Name) + " on " + q.row.NodeName
}

// describeDelivery says which files a copy gets and loses, and which changes are held back.
func (q *folderQuestion) describeDelivery() (notes []string) {
	if q.err != nil {
		return []string{fmt.Sprintf("warning: cannot tell which of the project's changes reach %s: %v",
			q.describeCopy(), q.err)}
	}
	var changes []string
	if delivered := q.answer.GetDelivered(); len(delivered) > 0 {
		changes = append(changes, "gets the changes to "+quotedNames(delivered))
	}
	if deleted := q.answer.GetDeleted(); len(deleted) > 0 {
		changes = append(changes, "loses "+quotedNames(deleted))
	}
	if len(changes) > 0 {
		note := "note: " + q.describeCopy() + " " + strings.Join(changes, ", and ")
		if q.answer.Trash != "" {
			note += "; the node keeps the old files for 48 hours in " + q.answer.Trash
		}
		notes = append(notes, note)
	}
	for _, held := range q.answer.GetHeld() {
		text, advice := status.DescribeHeld(q.service, q.slot(), q.mount, held)
		// "They" are the tasks, and Causes has the paths at which their writes hold the new files back.
		if held.Hold == api.HoldReason_HOLD_REASON_NEW_FILE {
			text += " (they have added, changed or deleted " + quotedNames(q.answer.Causes) + ")"
		}
		notes = append(notes, fmt.Sprintf("warning: %s on %s: %s: %s", q.service.Name, q.row.NodeName, text, advice))
	}
	return notes
}

// slot returns the id of a slot of the service that uses the copy, or the service's id if it has none yet.
func (q *folderQuestion) slot() string {
	service := spec.ServiceID(q.stack.Name, q.service.Name)
	for _, slot := range q.row.Slots {
		if strings.HasPrefix(slot, service+".") {
			return slot
		}
	}
	return service
}

// describeHiddenData names what a service stops seeing when the project's files replace a copy, or returns "".
func (q *folderQuestion) describeHiddenData() string {
	var data string
	switch written := q.answer.GetWritten(); {
	case q.err != nil:
		data = fmt.Sprintf("anything that tasks have written there, which is unknown (%v)", q.err)
	case len(written) > 0:
		data = "what tasks have written there: " + quotedNames(written)
	default:
		return ""
	}
	return fmt.Sprintf("warning: with :ro, %s only has this checkout's files at %s, and no longer sees %s. That stays "+
		"in %s: remove :ro to use it again, or save it with `orch volume export %s FILE --node %s`",
		q.service.Name, q.mount.Target, data, q.describeCopy(), q.row.Id, q.row.NodeName)
}
