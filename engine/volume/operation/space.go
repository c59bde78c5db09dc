package operation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
	"orch/internal/bytesize"
	"orch/internal/prose"
)

// Whether data fits on the disk of a node. The state only has rough figures, so they rank the nodes and rule none out.
// The target measures its disk before it copies anything.

// demand has the bytes that some managed volumes are expected to take up, by their runtime.
type demand map[string]uint64

// demandOfRows returns what a move of some rows would copy.
func demandOfRows(v state.View, rows []*api.Volume) demand {
	d := demand{}
	for _, row := range rows {
		if row.Kind == api.VolumeManaged { // the others may be on any disk
			d[row.Runtime] += knownSize(v, row)
		}
	}
	return d
}

// demandOfContents returns what a restore would write, if each row gets the content at the same index.
func demandOfContents(rows []*api.Volume, contents []Content) demand {
	d := demand{}
	for i, row := range rows {
		d[row.Runtime] += restoredSize(contents[i].Backup)
	}
	return d
}

// knownSize returns the largest size that is known of a row, or 0.
func knownSize(v state.View, row *api.Volume) uint64 {
	size := consumerOf(v, row).GetAmount()
	if backups := v.BackupsOf(row.Id); len(backups) > 0 {
		size = max(size, restoredSize(backups[0]))
	}
	if op := row.Operation; op.GetOutcome() == api.OutcomeFailed { // its check may have measured the data
		size = max(size, op.Work.GetSize())
	}
	return size
}

func restoredSize(b *api.Backup) uint64 {
	if b.Allocated > 0 {
		return min(b.Allocated, b.Size) // the holes of sparse files take no room
	}
	return b.Size
}

// consumerOf returns a row's entry among the causes of its node's lack of disk space, or nil.
func consumerOf(v state.View, row *api.Volume) *api.Consumer {
	for _, s := range v.Node(row.NodeId).GetFacts().GetShortages() {
		if i := slices.IndexFunc(s.Consumers, isConsumer(row)); i >= 0 && s.Resource == api.ResourceDisk {
			return s.Consumers[i]
		}
	}
	return nil
}

func isConsumer(row *api.Volume) func(*api.Consumer) bool {
	return func(c *api.Consumer) bool { return c.Kind == api.ConsumerVolume && c.Name == row.Id }
}

// FillsDisk reports whether the node of a row names it as a cause of a lack of space or inodes.
func FillsDisk(v state.View, row *api.Volume) bool {
	return slices.ContainsFunc(v.Node(row.NodeId).GetFacts().GetShortages(), func(s *api.Shortage) bool {
		return slices.ContainsFunc(s.Consumers, isConsumer(row))
	})
}

// withMargin returns the room that data needs on a target.
func withMargin(size uint64) uint64 { return size + size/10 + minMargin }

// shortfall returns how many bytes a node is known to lack for a demand, on top of the data that is on its way there.
func (d demand) shortfall(v state.View, n *api.Node) (lacking uint64) {
	for runtime, size := range d {
		facts := spec.Runtime(n, runtime)
		if facts == nil || facts.RoomForVolumes == nil {
			continue // an older agent, or a daemon on another host
		}
		needed := withMargin(size + arrivingAt(v, n)[runtime])
		lacking += needed - min(*facts.RoomForVolumes, needed)
	}
	return lacking
}

// Shortfalls has how many bytes of disk space some nodes seem to lack, by their names.
type Shortfalls map[string]uint64

// RestoreShortfalls returns what the targets of a restore or a recovery lack for its data. v is the state before it.
func (s *Started) RestoreShortfalls(v state.View) Shortfalls {
	if s.Change == nil {
		return nil // it is in progress, so a part of the data is on the disks already
	}
	demands := map[string]demand{} // by the id of the target; each row in the restore of a stack has its own
	for i, row := range s.Rows {
		target := row.Operation.Target
		if demands[target] == nil {
			demands[target] = demand{}
		}
		demands[target][row.Runtime] += restoredSize(s.Runs[i].Backup)
	}
	all := Shortfalls{}
	for target, d := range demands {
		n := v.Node(target)
		if lacking := d.shortfall(v, n); lacking > 0 {
			all[n.Name] = lacking
		}
	}
	return all
}

// Warning returns a clause that says where to make room, or "" if no node lacks any.
func (all Shortfalls) Warning() string {
	if len(all) == 0 {
		return ""
	}
	var clauses []string
	for _, node := range slices.Sorted(maps.Keys(all)) {
		clauses = append(clauses, fmt.Sprintf("node %s seems to lack %s", node, bytesize.Format(all[node])))
	}
	return prose.List(clauses) + " of disk space for the data, so make room there first"
}

// arrivingAt returns the demand of the operations that are bringing data to a node from others. The recoveries from a
// lost node start at once, so none of them would see the others in the target's figure.
func arrivingAt(v state.View, n *api.Node) demand {
	isArriving := func(row *api.Volume) bool { return row.Busy() && row.NodeId != n.Id }
	return demandOfRows(v, filter(v.VolumesAt(n.Id), isArriving))
}

func hasNearlyFullDisk(n *api.Node) bool {
	hasFullFolder := func(r *api.RuntimeFacts) bool { return len(r.FullFolders) > 0 }
	return slices.ContainsFunc(n.Facts.GetRuntimes(), hasFullFolder) ||
		slices.ContainsFunc(n.Facts.GetShortages(), (*api.Shortage).GetNearlyFull)
}

// HasRoom reports whether nothing speaks against a node's disks as the target for the move of a row.
func HasRoom(v state.View, row *api.Volume, n *api.Node) bool {
	return groupTiedTo(v, row).hasRoomOn(v, n)
}

func (g group) hasRoomOn(v state.View, n *api.Node) bool {
	return !hasNearlyFullDisk(n) && demandOfRows(v, g.rows).shortfall(v, n) == 0
}

// NodeWithRoom returns another node that can take a row and has room for it, or nil. Like SuggestMove, it ignores
// obstacles that pass by themselves.
func NodeWithRoom(v state.View, row *api.Volume) *api.Node {
	g := groupTiedTo(v, row)
	if checkSource(v, g, row) != nil {
		return nil
	}
	target, err := chooseTarget(v, g, "")
	if err != nil || !g.hasRoomOn(v, target) {
		return nil
	}
	return target
}

// isOutOfRoom reports whether the error of a node's work says that its disk is too full. Nodes only report text.
func isOutOfRoom(workError string) bool {
	const enospc = "no space left on device"
	return strings.Contains(workError, volumeop.MakeRoomAdvice) || strings.Contains(workError, enospc)
}

// noRoomForStack says that a row's node lacks the room for the restore of its stack. The node advises --node, which
// such a restore refuses. A restore of the volume alone accepts it, but never replays a history.
func (r *runner) noRoomForStack(row *api.Volume, workError string) *api.Phrase {
	cause := strings.Replace(workError, ": "+volumeop.MakeRoomAdvice, "", 1)
	why := phrase.WorkFailed(row.Id, r.nodeName(row.Operation.Target), phrase.Quote(cause))
	if NodeWithRoom(r.view, row) == nil {
		return phrase.WithAdvice(why, phrase.MakeRoomHint)
	}
	return phrase.WithAdvice(why, phrase.MakeRoomOrMove(row.Id))
}

// withTrashHint adds to a node's lack of room how to empty its trash, if that has any data.
func (r *runner) withTrashHint(why *api.Phrase, node string) *api.Phrase {
	trash := filter(r.view.VolumesAt(node), volume.CanFreeRoom)
	if len(trash) == 0 {
		return why
	}
	row := trash[0]
	flags := volume.Flags(volume.RequestFor(row, r.view.Copies(row.Id)))
	return phrase.WithAdvice(why, phrase.PurgeHint(row.Id, flags))
}
