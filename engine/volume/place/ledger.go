package place

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Ledger has the rows of a view together with the changes of one pass of the control loop. A pass places many tasks
// before anything is stored, and each has to see which copies the earlier ones have got.
//
// Call RefreshRows first, then Home for all tasks to learn where their data is, and then Record for each task that gets
// a node. Finally, Take puts the changed rows into log entries; it adds each row only once. Until the cluster records
// volumes, the ledger works on rows that it derives from the slots, and Take adds nothing.
type Ledger struct {
	view         state.View
	storesRows   bool                 // false until all engines are upgraded; see legacy_slots.go
	plannedSlots map[string]*api.Slot // see Expect; nil outside a pass

	// Caches, which are filled on demand.
	derived map[string][]*api.Volume // by stack, see Unrecorded
	copies  map[string]*copies       // by the id of a volume; they include the changes below
	groups  map[*api.StackSpec]*Groups
	surveys map[string]map[*Groups]*survey // who uses which row, by volume id (with placeholders) and release

	// The changes of rows, by their keys.
	changed map[string]*api.Volume // new rows and clones, which belong to the ledger
	deleted map[string]bool        // the changed rows that are to be deleted
	taken   map[string]bool        // the changed rows that Take has added to an entry

	// What earlier tasks of this pass have decided. The view doesn't show it yet, but later tasks have to respect it.
	reserved     map[reservation]bool   // the rows that Home has reserved for a replica
	createNextTo map[string]*api.Volume // by the id of a new shared volume, the row whose node gets it
	firstOfTwins map[string]string      // by slot, the one that chooses the node for its data: itself or its twin
	// givenRows has the keys of the rows that Record has given to tasks, which are about to fill them. It leaves out
	// global services, and slots that stay with their data.
	givenRows   map[string]bool
	placedSlots map[string]bool // ids of the slots whose tasks Record has placed
}

// copies has the rows of one volume.
type copies struct {
	live           map[string]*api.Volume // by the id of their node
	trash          []*api.Volume
	nextNumber     uint64
	nextGeneration uint64
	searchedFormer bool // offerFormerVolumes has already searched the nodes
}

// NewLedger returns a ledger without changes. It reads nothing yet.
func NewLedger(v state.View) *Ledger {
	return &Ledger{
		view:         v,
		storesRows:   v.Cluster().GetVolumesRecorded(),
		derived:      map[string][]*api.Volume{},
		copies:       map[string]*copies{},
		groups:       map[*api.StackSpec]*Groups{},
		surveys:      map[string]map[*Groups]*survey{},
		changed:      map[string]*api.Volume{},
		deleted:      map[string]bool{},
		taken:        map[string]bool{},
		reserved:     map[reservation]bool{},
		createNextTo: map[string]*api.Volume{},
		firstOfTwins: map[string]string{},
		givenRows:    map[string]bool{},
		placedSlots:  map[string]bool{},
	}
}

// Expect tells the ledger which slots the pass writes, by id. No copy is kept for a slot that the pass removes.
func (l *Ledger) Expect(slots map[string]*api.Slot) { l.plannedSlots = slots }

// copiesOf returns all rows of a volume, and reads them if necessary.
func (l *Ledger) copiesOf(id string) *copies {
	if c := l.copies[id]; c != nil {
		return c
	}
	c := &copies{live: map[string]*api.Volume{}}
	c.nextNumber, c.nextGeneration = l.view.NextCopy(id)
	stack, _, _ := strings.Cut(id, "/")
	for _, row := range slices.Concat(l.view.Copies(id), l.unrecorded(stack)) {
		if row.Id != id {
			continue // the derived rows cover the whole stack
		}
		if row.InTrash() {
			c.trash = append(c.trash, row)
		} else {
			c.live[row.NodeId] = row
		}
	}
	l.copies[id] = c
	return c
}

// copyOn returns the live row of a volume on a node, or nil. It reads no other rows.
func (l *Ledger) copyOn(id, node string) *api.Volume {
	if l.copies[id] == nil && l.storesRows {
		return l.view.CopyOn(id, node) // each change fills l.copies, so this volume has none
	}
	return l.copiesOf(id).live[node]
}

// liveCopies returns the rows of a volume that are not in the trash, oldest first.
func (l *Ledger) liveCopies(id string) []*api.Volume {
	return slices.SortedFunc(maps.Values(l.copiesOf(id).live), func(a, b *api.Volume) int {
		return int(a.Number) - int(b.Number)
	})
}

// volumeIDs returns the ids of a stack's rows, sorted. It omits volumes whose first row this pass has created.
func (l *Ledger) volumeIDs(stack string) (ids []string) {
	for _, row := range slices.Concat(l.view.VolumesOf(stack), l.unrecorded(stack)) {
		ids = append(ids, row.Id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Rows returns the rows outside the trash of a stack's data, whose name may have placeholders for the node. The first
// call for a new volume with `formerly` may add rows; see offerFormerVolumes.
func (l *Ledger) Rows(stack string, d spec.Data) (rows []*api.Volume) {
	if !api.PerTask(d.Name) {
		l.offerFormerVolumes(stack, d)
		return l.liveCopies(api.VolumeID(stack, d.Name))
	}
	for _, id := range l.volumeIDs(stack) {
		for _, row := range l.liveCopies(id) {
			if l.isExpansionOf(d, row) {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// Trash returns the rows of a volume that are in the trash and can still be undeleted.
func (l *Ledger) Trash(id string) []*api.Volume {
	return filter(l.copiesOf(id).trash, func(row *api.Volume) bool { return !row.Trash.Purge })
}

// idOn returns the id that data has on a node, whose name and labels fill in its placeholders.
func (l *Ledger) idOn(stack string, d spec.Data, nodeID string) string {
	if !api.PerTask(d.Name) {
		return api.VolumeID(stack, d.Name)
	}
	var names api.TaskNames
	if node := l.view.Node(nodeID); node != nil {
		names = api.TaskNames{Node: node.Name, Label: func(name string) string { return node.Labels[name] }}
	}
	return api.VolumeID(stack, d.NameFor(names))
}

// isExpansionOf reports whether a row has the id that a name such as data-{node} has on the row's node.
func (l *Ledger) isExpansionOf(d spec.Data, row *api.Volume) bool {
	if l.view.Node(row.NodeId) == nil { // only the name of a removed node is known, and not its labels
		return row.Id == api.VolumeID(row.Stack(), d.NameFor(api.TaskNames{Node: row.NodeName}))
	}
	return row.Id == l.idOn(row.Stack(), d, row.NodeId)
}

// edit returns the ledger's own clone of a live row, which may be changed.
func (l *Ledger) edit(row *api.Volume) *api.Volume {
	if clone := l.changed[row.Key()]; clone != nil {
		return clone
	}
	clone := proto.CloneOf(row)
	l.changed[row.Key()] = clone
	l.copiesOf(row.Id).live[row.NodeId] = clone
	return clone
}

// add gives a new row its number, and makes it the live copy on its node.
func (l *Ledger) add(row *api.Volume) {
	c := l.copiesOf(row.Id)
	row.Number = c.nextNumber
	c.nextNumber++
	c.live[row.NodeId] = row
	l.changed[row.Key()] = row
}

// Take adds the changes of the rows with these keys to an entry, unless an earlier entry has them.
func (l *Ledger) Take(keys []string, entry *api.Changes) (added int) {
	if !l.storesRows {
		return 0
	}
	for _, key := range keys {
		row := l.changed[key]
		if row == nil || l.taken[key] {
			continue
		}
		if l.deleted[key] && row.Epoch == 0 {
			continue // this pass has created it, so it was never stored
		}
		if entry.Volumes == nil {
			entry.Volumes = &api.ChangeVolumes{}
		}
		if l.deleted[key] {
			entry.Volumes.Delete = append(entry.Volumes.Delete, row)
		} else {
			entry.Volumes.Put = append(entry.Volumes.Put, row)
		}
		l.taken[key] = true
		added++
	}
	return added
}

// Changed returns the keys of all rows that were changed, sorted.
func (l *Ledger) Changed() []string { return slices.Sorted(maps.Keys(l.changed)) }

// groupsOf returns the groups of a release's stack.
func (l *Ledger) groupsOf(s *api.StackSpec) *Groups {
	if l.groups[s] == nil {
		l.groups[s] = GroupsIn(l.view, s)
	}
	return l.groups[s]
}
