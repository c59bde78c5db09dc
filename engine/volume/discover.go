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

// maxStrays is how many rows without slots a node's reports create: the engines keep them, whatever a host holds.
const maxStrays = 1000

// maxName is the maximum length of the names and marks in a new row.
const maxName = 512

// discover handles the copies on a node that have no row there. It creates at most room rows.
func (e *edit) discover(n *api.Node, held []*api.HostVolume, room int) {
	held = slices.DeleteFunc(held, func(h *api.HostVolume) bool {
		return !isWellFormed(h) || e.isClaimed(h, n) || isFormer(h)
	})
	// Of several generations, the newest may become the node's copy. Owned ones get the room first.
	slices.SortStableFunc(held, func(a, b *api.HostVolume) int {
		rank := map[bool]int{true: 1}
		return cmp.Or(rank[a.Unowned]-rank[b.Unowned], strings.Compare(a.Id, b.Id), cmp.Compare(b.Generation,
			a.Generation))
	})
	held = slices.DeleteFunc(held, func(h *api.HostVolume) bool {
		old := e.former(n, h, e.awayCopies(h.Id))
		if old == nil || !old.InTrash() && e.hasCopyOn(h.Id, n.Id) {
			return false
		}
		e.rebind(old, n, h)
		return true
	})
	for _, h := range held[:min(len(held), max(room, 0))] {
		e.addFound(n, h)
	}
}

// isWellFormed reports whether a report's entry is a managed volume that can have a row.
func isWellFormed(h *api.HostVolume) bool {
	stack, name, _ := strings.Cut(h.Id, "/")
	return cmp.Or(h.Kind, api.VolumeManaged) == api.VolumeManaged && stack != "" && name != "" &&
		!strings.Contains(name, "/") && !strings.ContainsFunc(h.Id, unicode.IsControl) && h.Generation < 1<<32 &&
		max(len(h.Id), len(h.Mark), len(h.Runtime), len(h.OnRemove), len(h.OptionsHash)) <= maxName
}

// isFormer reports whether a report's entry is a former volume, which is nothing to the cluster without its row.
func isFormer(h *api.HostVolume) bool {
	return h.Unowned && h.Place != "" && !api.IsVolumeName(h.Place)
}

// isClaimed reports whether a copy is the incoming generation of an operation in progress.
func (e *edit) isClaimed(h *api.HostVolume, n *api.Node) bool {
	return slices.ContainsFunc(e.view.Copies(h.Id), func(c *api.Volume) bool {
		return c.Busy() && c.Operation.Generation == h.Generation && !volumeop.Of(c.Operation).KeepsData &&
			(c.Operation.Target == n.Id || e.view.Node(c.Operation.Target).GetStatus() != api.NodeUp)
	})
}

// addFound creates the row of a copy that the cluster didn't know. One that isn't the newest goes to the trash, and
// stays there unless it is empty: nobody has said that it may be deleted.
func (e *edit) addFound(n *api.Node, h *api.HostVolume) {
	row := &api.Volume{Id: h.Id, Kind: api.VolumeManaged, Runtime: h.Runtime, Generation: h.Generation}
	see(row, h)
	if row.Outdated = false; h.OnRemove == api.OnRemoveDelete {
		row.OnRemove = h.OnRemove
	}
	live := slices.DeleteFunc(e.view.Copies(h.Id), (*api.Volume).InTrash)
	rivals := filter(live, func(c *api.Volume) bool { // a global service has a copy on each node, also if it shares one
		return c.NodeName == n.Name ||
			!c.PerNode && !slices.ContainsFunc(c.Slots, func(id string) bool { return isGlobal(e.view, id) })
	})
	superseded := !h.Unowned && len(rivals) > 0 &&
		!slices.ContainsFunc(rivals, func(c *api.Volume) bool { return c.Generation <= h.Generation })
	discarded := row.OnRemove == api.OnRemoveDelete && e.view.Stack(row.Stack()) == nil
	if superseded || discarded || e.isLeftOver(h, live) || h.ReplacedAt != nil || e.hasCopyOn(h.Id, n.Id) {
		why := phrase.TrashFound
		if discarded {
			why = phrase.TrashStackRemoved
		}
		if row.Trash = state.NewTrash(why, "", e.now); !row.Empty {
			row.Trash.Until = nil
		}
	}
	// A generation that the cluster has never given out was written after the backup that it was restored from.
	// One that was in the trash beside the live copy may be a rollout's snapshot, and proves nothing: that node reports
	// by itself whether the live copy was replaced.
	_, next := e.view.NextCopy(h.Id)
	if h.Generation >= next && !h.Unowned && !h.Empty && len(live) == 1 && live[0].Restored && !live[0].PerNode &&
		(h.ReplacedAt == nil || live[0].NodeId != n.Id) {
		if key := live[0].Key(); !e.has(key) || e.rows[key] != nil {
			e.row(live[0]).Outdated = true
		}
	}
	e.add(row, n)
}

// isLeftOver reports whether a copy has a generation that the cluster has given out and forgotten, such as that of a
// move whose target was removed halfway. live has the volume's rows outside the trash.
func (e *edit) isLeftOver(h *api.HostVolume, live []*api.Volume) bool {
	_, next := e.view.NextCopy(h.Id)
	return h.Generation > 0 && len(live) > 0 && !slices.ContainsFunc(live, func(c *api.Volume) bool {
		return c.Restored && h.Generation >= next || c.Generation == h.Generation
	})
}
