package state

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// A row records one copy of a volume on one node. All copies share the volume's id, such as "shop/data", and a row's
// key adds a number to it. A node has at most one copy of a volume outside the trash.

// RecordsVolumes is the command set since which volumes have rows.
const RecordsVolumes = 11

// Volume returns a row by its key, or nil.
func (v View) Volume(key string) *api.Volume { return get[*api.Volume](v, volumeTable, key) }

// Volumes returns the rows of all volumes. Like the lists below, it includes the trash.
func (v View) Volumes() []*api.Volume { return list[*api.Volume](v, volumeTable, "") }

// VolumesOf returns the rows of a stack's volumes. The stack may be gone.
func (v View) VolumesOf(stack string) []*api.Volume {
	return list[*api.Volume](v, volumeTable, api.VolumeID(stack, ""))
}

// HasVolumes reports whether a stack has any row of a volume.
func (v View) HasVolumes(stack string) bool {
	return exists(v.db.Prefix(volumeTable, api.VolumeID(stack, "")))
}

// Copies returns the rows of one volume, oldest first.
func (v View) Copies(id string) []*api.Volume {
	return list[*api.Volume](v, volumeTable, api.VolumeKeys(id))
}

// CopyOn returns the row of a volume that is on a node and not in the trash, or nil.
func (v View) CopyOn(id, node string) *api.Volume {
	if all := find[*api.Volume](v, volumesByPlace, placeOf(id, node)); len(all) > 0 {
		return all[0]
	}
	return nil
}

// VolumesAt returns the rows that concern a node: those on it, and those that an operation is bringing to it.
func (v View) VolumesAt(node string) []*api.Volume { return find[*api.Volume](v, volumesByNode, node) }

// TrashedVolumes returns the rows in the trash.
func (v View) TrashedVolumes() []*api.Volume { return find[*api.Volume](v, trashedVolumes, marked) }

// BusyVolumes returns the rows with an operation in progress.
func (v View) BusyVolumes() []*api.Volume { return find[*api.Volume](v, busyVolumes, marked) }

// StrayVolumes returns the managed volumes outside the trash that nodes have reported, and that no slot has taken.
func (v View) StrayVolumes() []*api.Volume { return find[*api.Volume](v, strayVolumes, marked) }

func isStray(row *api.Volume) bool {
	if row.Kind != api.VolumeManaged || row.InTrash() {
		return false
	}
	// Exists stays set if the node loses the copy, which is then Missing. An Unowned copy has no cluster's labels.
	isOnDisk := (row.Exists || row.Unowned) && !row.Missing
	return isOnDisk && len(row.Slots) == 0
}

// NextCopy returns a number and a generation that no row of a volume has, and no operation. An operation reserves the
// generation that it is filling. The first copy of a volume gets number 1 and generation 0.
func (v View) NextCopy(id string) (number, generation uint64) {
	number = 1
	for _, c := range v.Copies(id) {
		number = max(number, c.Number+1)
		generation = max(generation, c.Generation+1, c.Operation.GetGeneration()+1)
	}
	return number, generation
}

// nodesOfVolume returns the keys of a row in volumesByNode.
func nodesOfVolume(v *api.Volume) []string {
	if v.Busy() && v.Operation.Target != v.NodeId {
		return []string{v.NodeId, v.Operation.Target}
	}
	return []string{v.NodeId}
}

func placeOf(id, node string) string { return node + " " + id }

// placeOfVolume returns the key of a row in volumesByPlace, or "" if it is in the trash.
func placeOfVolume(v *api.Volume) string {
	if v.InTrash() {
		return ""
	}
	return placeOf(v.Id, v.NodeId)
}

// changeVolumes deletes and stores rows, each by compare-and-set.
func (w *writer) changeVolumes(c *api.ChangeVolumes) error {
	before := map[string]*api.Volume{} // by key
	for _, row := range c.GetDelete() {
		old := w.Volume(row.Key())
		if old == nil || old.Epoch != row.Epoch {
			return refuse(Stale, "volume %q has changed meanwhile", row.GetId())
		}
		before[old.Key()] = old
		w.delete(volumeTable, old)
	}
	for _, row := range c.GetPut() {
		old, err := w.putVolume(row)
		if err != nil {
			return err
		}
		before[row.Key()] = old
	}

	// The rest needs all rows in place, because one change may replace a copy with another one.
	for _, row := range c.GetPut() {
		if len(find[*api.Volume](w.View, volumesByPlace, placeOf(row.Id, row.NodeId))) > 1 {
			return refuse(Stale, "node %q has volume %q already", row.NodeName, row.Id)
		}
	}
	for _, row := range slices.Concat(c.GetDelete(), c.GetPut()) {
		old := before[row.Key()]
		if old == nil {
			continue // placement binds a slot to the node of a new row when it places the slot's task
		}
		if stored := w.Volume(row.Key()); stored != nil {
			w.followVolumeChange(old, stored)
		} else {
			w.followVolumeDeletion(old)
		}
	}

	for _, r := range c.GetReported() {
		w.noteFirstReport(r)
	}
	if cluster := w.Cluster(); c.GetRecorded() && cluster != nil { // the upgrade has given all volumes their rows
		cluster = proto.CloneOf(cluster)
		cluster.VolumesRecorded = true
		w.put(clusterTable, cluster)
	}
	return nil
}

// putVolume stores a row by compare-and-set, and returns the one that it replaces, or nil.
func (w *writer) putVolume(row *api.Volume) (*api.Volume, error) {
	if row.GetId() == "" || row.Number == 0 || row.NodeId == "" {
		return nil, refuse(Invalid, "a volume needs an id, a number and a node")
	}
	old := w.Volume(row.Key())
	if old.GetEpoch() != row.Epoch { // a new row comes with epoch 0
		return nil, refuse(Stale, "volume %q has changed meanwhile", row.Id)
	}
	row = proto.CloneOf(row)
	row.Epoch = w.index
	if row.CreatedAt == nil {
		row.CreatedAt = w.now
	}
	w.noteChosen(old, row)
	w.noteTrashStay(old, row)
	noteOriginTime(old, row)
	w.put(volumeTable, row)
	return old, nil
}

// noteFirstReport records that a new node has reported the volumes of one of its runtimes.
func (w *writer) noteFirstReport(r *api.FirstReport) {
	n := proto.CloneOf(w.Node(r.GetNodeId()))
	if n == nil {
		return
	}
	n.VolumesUnreported = slices.DeleteFunc(n.VolumesUnreported, func(name string) bool { return name == r.Runtime })
	w.put(nodeTable, n)
}

// noteChosen sets chosen_at of a row that is about to be stored, if its copy becomes the volume's data. old may be nil.
// It also clears Restored, which means that the choice is from before a restore of the cluster.
func (w *writer) noteChosen(old, row *api.Volume) {
	if !becomesCurrent(old, row) {
		return
	}
	row.ChosenAt, row.Restored = w.now, false
	// Nodes compare ChosenAt with the time at which the copy went to the trash. So an undelete must be dated later,
	// even if the clock of an earlier leader was ahead.
	if at := old.GetTrash().GetAt(); at != nil && !w.now.AsTime().After(at.AsTime()) {
		row.ChosenAt = timestamppb.New(at.AsTime().Add(time.Nanosecond))
	}
}

const (
	// recordsTrashStays is the command set since which a row records its returns from the trash.
	recordsTrashStays = 14
	// maxTrashStays is how many of them a row keeps.
	maxTrashStays = 20
)

// noteTrashStay records since when a row was in the trash, if it is about to leave it. old may be nil.
func (w *writer) noteTrashStay(old, row *api.Volume) {
	leavesTrash := old.GetTrash() != nil && !row.InTrash()
	if w.set < recordsTrashStays || !leavesTrash {
		return
	}
	// A snapshot's row is in the trash from the start, but it has all that was written until it was taken.
	from := cmp.Or(old.Trash.Snapshot.GetTakenAt(), old.Trash.At)
	row.TrashStays = append(row.TrashStays, &api.TrashStay{Generation: row.Generation, From: from, To: row.ChosenAt})
	if len(row.TrashStays) > maxTrashStays {
		row.TrashStays = row.TrashStays[1:]
	}
}

// noteOriginTime dates the origin that a commit gives to a row, as a move or an undelete will overwrite ChosenAt. old
// may be nil.
func noteOriginTime(old, row *api.Volume) {
	if old != nil && row.Origin != nil && row.Origin.Generation != old.Origin.GetGeneration() {
		row.Origin.At = row.ChosenAt
	}
}

// becomesCurrent reports whether a change of a row makes its copy the volume's data. old is nil for a new row.
func becomesCurrent(old, row *api.Volume) bool {
	if row.InTrash() {
		return false
	}
	if old == nil {
		// Placement creates a row before its data exists. A new row that has data comes from a node's report, of a copy
		// that a cluster has created (Exists) or that somebody else has (Unowned), unless an operation brings it. A
		// reported copy gets no ChosenAt, since that would overrule any record on its node that it has been replaced.
		isOnlyDiscovered := (row.Exists || row.Unowned) && row.Operation == nil
		return !isOnlyDiscovered
	}
	if old.InTrash() || old.Generation != row.Generation {
		return true // it was undeleted, or has got other data
	}
	// Without an operation in progress (Busy), another node only means that the copy was recognized on a host that has
	// joined again.
	return old.NodeId != row.NodeId && old.Busy()
}
