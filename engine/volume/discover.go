package volume

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"orch/engine/api"
	"orch/engine/api/volumeop"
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
func (e *edit) discover(n *api.Node, held []*api.HostVolume, maxNew int) {
	var found []*api.HostVolume
	for _, h := range held {
		if isWellFormed(h) && !e.isIncoming(h, n) && !isFormer(h) {
			found = append(found, h)
		}
	}
	slices.SortStableFunc(found, compareFound)

	// If the host has been in the cluster before, its copies have rows under its earlier id, which is that of a node
	// that is down or removed (away). A live row can't return if the node has got another live copy meanwhile.
	var unknown []*api.HostVolume
	for _, h := range found {
		old := e.findEarlierRow(n, h, e.awayCopies(h.Id))
		if old != nil && (old.InTrash() || !e.hasCopyOn(h.Id, n.Id)) {
			e.rebind(old, n, h)
		} else {
			unknown = append(unknown, h)
		}
	}
	// New rows come last, so that none takes the place of a live row that returns.
	for i, h := range unknown {
		if i >= maxNew {
			break
		}
		e.addFound(n, h)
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
func isWellFormed(h *api.HostVolume) bool {
	if h.Kind != "" && h.Kind != api.VolumeManaged {
		return false
	}
	stack, name, _ := strings.Cut(h.Id, "/")
	if stack == "" || name == "" || strings.Contains(name, "/") {
		return false
	}
	longest := max(len(h.Id), len(h.Mark), len(h.Runtime), len(h.OnRemove), len(h.OptionsHash))
	return longest <= maxName && h.Generation < 1<<32 && !strings.ContainsFunc(h.Id, unicode.IsControl)
}

// isFormer reports whether a report's entry is a Docker volume that a playbook names with `formerly`. Its Place, the
// name in Docker, isn't one that orch gives out. Such a volume only matters while a row asks for it.
func isFormer(h *api.HostVolume) bool {
	return h.Unowned && h.Place != "" && !api.IsVolumeName(h.Place)
}

// isIncoming reports whether a copy on a node is the new generation that an operation in progress is filling.
func (e *edit) isIncoming(h *api.HostVolume, n *api.Node) bool {
	for _, c := range e.view.Copies(h.Id) {
		op := c.Operation
		if !c.Busy() || volumeop.Of(op).KeepsData || op.Generation != h.Generation {
			continue
		}
		// If the target isn't up, this node may be its host under a new id.
		if op.Target == n.Id || !isNodeUp(e.view, op.Target) {
			return true
		}
	}
	return false
}

// addFound creates the row of a copy that the cluster didn't know.
func (e *edit) addFound(n *api.Node, h *api.HostVolume) {
	row := &api.Volume{Id: h.Id, Kind: api.VolumeManaged, Runtime: h.Runtime, Generation: h.Generation}
	updateFromReport(row, h)
	// updateFromReport marks the row as outdated if its node remembers a replacement. That would make tasks wait for an
	// operator, so a found copy goes to the trash instead (see isObsolete).
	row.Outdated = false
	if h.OnRemove == api.OnRemoveDelete { // no other value is taken from a report
		row.OnRemove = h.OnRemove
	}

	live := filter(e.view.Copies(h.Id), isLive)
	if row.OnRemove == api.OnRemoveDelete && e.view.Stack(row.Stack()) == nil {
		row.Trash = state.NewTrash(phrase.TrashStackRemoved, "", e.now)
	} else if e.isObsolete(n, h, live) || e.hasCopyOn(h.Id, n.Id) {
		row.Trash = state.NewTrash(phrase.TrashFound, "", e.now)
	}
	if row.InTrash() && !row.Empty {
		row.Trash.Until = nil // nobody has said that this data may be deleted
	}

	// With several live copies, nothing says which of them the found one has replaced. live comes from the view, so it
	// may have a row that Observe has just deleted for the same report.
	if len(live) == 1 && e.provesOutdated(n, h, live[0]) && !e.isDeleted(live[0].Key()) {
		e.modify(live[0]).Outdated = true
	}
	e.add(row, n)
}

// isObsolete reports whether a found copy isn't the current data of its volume, which has these live rows. ReplacedAt
// is set if the node itself remembers that the copy was replaced.
func (e *edit) isObsolete(n *api.Node, h *api.HostVolume, live []*api.Volume) bool {
	return h.ReplacedAt != nil || e.isSuperseded(n, h, live) || e.isLeftOver(h, live)
}

// isSuperseded reports whether a found copy is older than all live copies that could have replaced it.
func (e *edit) isSuperseded(n *api.Node, h *api.HostVolume, live []*api.Volume) bool {
	if h.Unowned {
		return false // it isn't one of the cluster's generations
	}
	isGlobal := func(slot string) bool { return isGlobalSlot(e.view, slot) }
	hasNewer := false
	for _, c := range live {
		// A global service has a copy on each node, even if it shares one. That says nothing about other nodes. Its
		// slots go by the node's name, which a host can keep when it joins again under a new id.
		isOfGlobal := c.PerNode || slices.ContainsFunc(c.Slots, isGlobal)
		if isOfGlobal && c.NodeName != n.Name {
			continue
		}
		if c.Generation <= h.Generation {
			return false
		}
		hasNewer = true
	}
	return hasNewer
}

// isLeftOver reports whether a found copy has a generation that the cluster has given out and forgotten, such as that
// of a move whose target was removed halfway. That is assumed if no live row has the generation. A wrong guess loses no
// data, because a found copy with files never expires from the trash.
func (e *edit) isLeftOver(h *api.HostVolume, live []*api.Volume) bool {
	// No operation fills generation 0. And without a live row, the found copy may be all that is left.
	if h.Generation == 0 || len(live) == 0 {
		return false
	}
	for _, c := range live {
		if c.Generation == h.Generation || e.isFromAfterBackup(h, c) {
			return false // the generation is still in use, or this state has never given it out
		}
	}
	return true
}

// isFromAfterBackup reports whether a row was restored from a backup of the cluster, and a found copy is newer than
// that backup: it has a generation that the restored state has never given out.
func (e *edit) isFromAfterBackup(h *api.HostVolume, row *api.Volume) bool {
	if !row.Restored {
		return false
	}
	_, nextGeneration := e.view.NextCopy(h.Id)
	return h.Generation >= nextGeneration
}

// provesOutdated reports whether a found copy shows that the only live row of its volume was replaced after the backup
// that the cluster was restored from.
func (e *edit) provesOutdated(n *api.Node, h *api.HostVolume, live *api.Volume) bool {
	if h.Unowned || h.Empty || live.PerNode {
		return false
	}
	// A copy that was in the trash on the live copy's node may be a rollout's snapshot, and proves nothing. That node
	// reports by itself whether the live copy was replaced.
	if h.ReplacedAt != nil && live.NodeId == n.Id {
		return false
	}
	return e.isFromAfterBackup(h, live)
}
