package volume

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// What happens when a node reports a copy (an api.HostVolume) for which it has no row. Observe calls this. The cases
// are:
//
//   - An operation is still filling the copy. It is ignored until the commit.
//   - The host has joined again under a new id. The copy gets its earlier row back (recognize.go).
//   - The cluster has newer data, as when generation 0 turns up while tasks use generation 1. The copy gets a row in
//     the trash, which doesn't expire if it has files. So does a copy whose node has a live one already, or one with
//     on_remove = "delete" whose stack is gone.
//   - Otherwise it gets a live row without slots, called a stray. Placement may give that to a slot.
//
// After a restore of the cluster, the found copy may be newer than the row in use. That row is then marked as outdated,
// and its tasks wait for an operator.

// maxStrays limits how many rows without slots a node's reports create, so that no host can fill the engines' state.
const maxStrays = 1000

// maxName is the maximum length of the names and marks in a new row.
const maxName = 512

// discover handles the copies on a node that have no row there. It creates at most maxNew rows.
func (e *edit) discover(node *api.Node, held []*api.HostVolume, maxNew int) {
	var valid []*api.HostVolume
	for _, found := range held {
		if isWellFormed(found) && !e.isIncoming(found, node) && !isFormer(found) {
			valid = append(valid, found)
		}
	}
	slices.SortStableFunc(valid, compareFound)

	// If the host has been in the cluster before, its copies have rows under its earlier id.
	// A live row can't return if the node has got another live copy meanwhile.
	var unknown []*api.HostVolume
	for _, found := range valid {
		old := e.findEarlierRow(node, found, e.unreachableCopies(found.Id))
		if old != nil && (old.InTrash() || !e.hasCopyOn(found.Id, node.Id)) {
			e.rebind(old, node, found)
		} else {
			unknown = append(unknown, found)
		}
	}
	// New rows come last, so that none takes the place of a live row that returns.
	for i, found := range unknown {
		if i >= maxNew {
			break
		}
		e.addFound(node, found)
	}
}

// compareFound puts the cluster's own copies first, in case not all get a row. Of several generations of a volume, the
// newest comes first, so that it is the one that may become the node's live copy.
func compareFound(a, b *api.HostVolume) int {
	switch {
	case !a.Unowned && b.Unowned:
		return -1
	case a.Unowned && !b.Unowned:
		return 1
	case a.Id != b.Id:
		return cmp.Compare(a.Id, b.Id)
	}
	return cmp.Compare(b.Generation, a.Generation)
}

// isWellFormed reports whether a report's entry is a managed volume that can have a row.
func isWellFormed(found *api.HostVolume) bool {
	if found.Kind != "" && found.Kind != api.VolumeManaged {
		return false
	}
	stack, name, _ := strings.Cut(found.Id, "/")
	if stack == "" || name == "" || strings.Contains(name, "/") {
		return false
	}
	longest := max(len(found.Id), len(found.Mark), len(found.Runtime), len(found.OnRemove), len(found.OptionsHash))
	return longest <= maxName && found.Generation < 1<<32 && !strings.ContainsFunc(found.Id, unicode.IsControl)
}

// isFormer reports whether a report's entry is a Docker volume that a playbook names with `formerly`. Its Place, the
// name in Docker, isn't one that orch gives out. Such a volume only matters while a row asks for it.
func isFormer(found *api.HostVolume) bool {
	return found.Unowned && found.Place != "" && !api.IsVolumeName(found.Place)
}

// isIncoming reports whether a copy on a node is the new generation that an operation in progress is filling.
func (e *edit) isIncoming(found *api.HostVolume, node *api.Node) bool {
	for _, c := range e.view.Copies(found.Id) {
		op := c.Operation
		if !c.Busy() || volumeop.Of(op).KeepsData || op.Generation != found.Generation {
			continue
		}
		// If the target isn't up, this node may be its host under a new id.
		if op.Target == node.Id || !isNodeUp(e.view, op.Target) {
			return true
		}
	}
	return false
}

// addFound creates the row of a copy that the cluster didn't know.
func (e *edit) addFound(node *api.Node, found *api.HostVolume) {
	row := &api.Volume{Id: found.Id, Kind: api.VolumeManaged, Runtime: found.Runtime, Generation: found.Generation}
	updateFromReport(row, found)
	// updateFromReport marks the row as outdated if its node remembers a replacement. That would make tasks wait for an
	// operator, so a found copy goes to the trash instead (see isObsolete).
	row.Outdated = false
	if found.OnRemove == api.OnRemoveDelete { // no other value is taken from a report
		row.OnRemove = found.OnRemove
	}

	live := filter(e.view.Copies(found.Id), isLive)
	if row.OnRemove == api.OnRemoveDelete && e.view.Stack(row.Stack()) == nil {
		row.Trash = state.NewTrash(phrase.TrashStackRemoved, "", e.now)
	} else if e.isObsolete(node, found, live) || e.hasCopyOn(found.Id, node.Id) {
		row.Trash = state.NewTrash(phrase.TrashFound, "", e.now)
	}
	if row.InTrash() && !row.Empty {
		row.Trash.Until = nil // nobody has said that this data may be deleted
	}

	// With several live copies, nothing says which of them the found one has replaced. live comes from the view, so it
	// may have a row that Observe has just deleted for the same report.
	if len(live) == 1 && e.provesOutdated(node, found, live[0]) && !e.isDeleted(live[0].Key()) {
		e.modify(live[0]).Outdated = true
	}
	e.add(row, node)
}

// isObsolete reports whether a found copy isn't the current data of its volume, which has these live rows. ReplacedAt
// is set if the node itself remembers that the copy was replaced.
func (e *edit) isObsolete(node *api.Node, found *api.HostVolume, live []*api.Volume) bool {
	return found.ReplacedAt != nil || e.isSuperseded(node, found, live) || e.hasForgottenGeneration(found, live)
}

// isSuperseded reports whether a found copy is older than all live copies that could have replaced it.
func (e *edit) isSuperseded(node *api.Node, found *api.HostVolume, live []*api.Volume) bool {
	if found.Unowned {
		return false // it isn't one of the cluster's generations
	}
	hasNewer := false
	for _, c := range live {
		// A global service has a copy on each node, even if it shares one. That says nothing about other nodes. Its
		// slots go by the node's name, which a host can keep when it joins again under a new id.
		isOfGlobal := c.PerNode || e.isSharedWithGlobal(c)
		if isOfGlobal && c.NodeName != node.Name {
			continue
		}
		if c.Generation <= found.Generation {
			return false
		}
		hasNewer = true
	}
	return hasNewer
}

// isSharedWithGlobal reports whether a row lists the slot of a global service that mounts its volume. A row goes on
// listing a slot whose service has dropped the mount. VolumeUsers is too strict here: the service needs its copies on
// other nodes even if this slot is being removed.
func (e *edit) isSharedWithGlobal(row *api.Volume) bool {
	for _, slot := range row.Slots {
		if !isGlobalSlot(e.view, slot) {
			continue
		}
		name := e.view.Service(e.view.Slot(slot).ServiceId).Spec.Name
		if spec.Find(e.view.Mounters(row), name) != nil {
			return true
		}
	}
	return false
}

// hasForgottenGeneration reports whether a found copy has a generation that the cluster has given out and forgotten, as
// in a move whose target was removed halfway. That is assumed if no live row has the generation. A wrong guess loses no
// data, because a found copy with files never expires from the trash.
func (e *edit) hasForgottenGeneration(found *api.HostVolume, live []*api.Volume) bool {
	// No operation fills generation 0. And without a live row, the found copy may be all that is left.
	if found.Generation == 0 || len(live) == 0 {
		return false
	}
	for _, c := range live {
		if c.Generation == found.Generation || e.isFromAfterBackup(found, c) {
			return false // the generation is still in use, or this state has never given it out
		}
	}
	return true
}

// isFromAfterBackup reports whether a row was restored from a backup of the cluster, and a found copy is newer than
// that backup: it has a generation that the restored state has never given out.
func (e *edit) isFromAfterBackup(found *api.HostVolume, row *api.Volume) bool {
	if !row.Restored {
		return false
	}
	_, nextGeneration := e.view.NextCopy(found.Id)
	return found.Generation >= nextGeneration
}

// provesOutdated reports whether a found copy shows that the only live row of its volume was replaced after the backup
// that the cluster was restored from.
func (e *edit) provesOutdated(node *api.Node, found *api.HostVolume, live *api.Volume) bool {
	if found.Unowned || found.Empty || live.PerNode {
		return false
	}
	// A copy that was in the trash on the live copy's node may be a rollout's snapshot, and proves nothing. That node
	// reports by itself whether the live copy was replaced.
	if found.ReplacedAt != nil && live.NodeId == node.Id {
		return false
	}
	return e.isFromAfterBackup(found, live)
}
