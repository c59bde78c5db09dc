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

// Ledger has the rows of a view together with the changes of one pass. Call Keep first, then Home for all tasks, then
// Record. Until the cluster records volumes, it works on rows that it derives from the slots, and changes none.
type Ledger struct {
	view     state.View
	recorded bool
	derived  map[string][]*api.Volume // by stack, see Unrecorded
	copies   map[string]*copies       // by id, once they were needed
	changed  map[string]*api.Volume   // by key; the ledger's own
	deleted  map[string]bool          // keys of changed
	taken    map[string]bool          // keys of changed that are in an entry
	claimed  map[choice]bool
	beside   map[string]*api.Volume // by id of shared data without a row, the row whose node gets it
	choosing map[string]string      // by slot, whether it or its twin chooses a node for its data
	given    map[string]bool        // keys of the rows that tasks have got which aren't global
	placed   map[string]bool        // the slots that Record has had, whose tasks aren't in the view yet
	slots    map[string]*api.Slot   // see Expect
	groups   map[*api.StackSpec]*Groups
	surveys  map[string]map[*Groups]*survey // by id, which may have placeholders
}

// choice says that a slot has chosen a row that it doesn't have yet. It only counts within its surge, or outside all.
type choice struct{ key, service, surge string }

// copies is the rows of one id.
type copies struct {
	live               map[string]*api.Volume // by node
	trash              []*api.Volume
	number, generation uint64 // the next ones
	offered            bool   // see offer
}

// NewLedger returns a ledger without changes. It reads nothing yet.
func NewLedger(v state.View) *Ledger {
	return &Ledger{
		view: v, recorded: v.Cluster().GetVolumesRecorded(), derived: map[string][]*api.Volume{},
		copies: map[string]*copies{}, changed: map[string]*api.Volume{}, deleted: map[string]bool{},
		taken: map[string]bool{}, claimed: map[choice]bool{}, groups: map[*api.StackSpec]*Groups{},
		surveys: map[string]map[*Groups]*survey{}, beside: map[string]*api.Volume{}, choosing: map[string]string{},
		given: map[string]bool{}, placed: map[string]bool{},
	}
}

// Expect tells the ledger which slots the pass writes, by id. One that it removes no longer speaks for its copy.
func (l *Ledger) Expect(slots map[string]*api.Slot) { l.slots = slots }

func (l *Ledger) copiesOf(id string) *copies {
	if c := l.copies[id]; c != nil {
		return c
	}
	c := &copies{live: map[string]*api.Volume{}}
	c.number, c.generation = l.view.NextCopy(id)
	stack, _, _ := strings.Cut(id, "/")
	for _, row := range slices.Concat(l.view.Copies(id), l.unrecorded(stack)) {
		switch {
		case row.Id != id:
		case row.InTrash():
			c.trash = append(c.trash, row)
		default:
			c.live[row.NodeId] = row
		}
	}
	l.copies[id] = c
	return c
}

func (l *Ledger) unrecorded(stack string) []*api.Volume {
	rows, known := l.derived[stack]
	if !known && !l.recorded {
		rows = Unrecorded(l.view, stack)
		l.derived[stack] = rows
	}
	return rows
}

// on returns the row of a volume on a node, or nil. It reads no other rows.
func (l *Ledger) on(id, node string) *api.Volume {
	if l.copies[id] == nil && l.recorded {
		return l.view.CopyOn(id, node)
	}
	return l.copiesOf(id).live[node]
}

// all returns the rows of a volume that are not in the trash, oldest first.
func (l *Ledger) all(id string) []*api.Volume {
	return slices.SortedFunc(maps.Values(l.copiesOf(id).live), func(a, b *api.Volume) int {
		return int(a.Number) - int(b.Number)
	})
}

// ids returns the ids of a stack's rows, sorted.
func (l *Ledger) ids(stack string) (ids []string) {
	for _, row := range slices.Concat(l.view.VolumesOf(stack), l.unrecorded(stack)) {
		ids = append(ids, row.Id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Rows returns the rows outside the trash of a stack's data, whose name may have placeholders for the node.
func (l *Ledger) Rows(stack string, d spec.Data) (rows []*api.Volume) {
	if !api.PerTask(d.Name) {
		l.offer(stack, d)
		return l.all(api.VolumeID(stack, d.Name))
	}
	for _, id := range l.ids(stack) {
		for _, row := range l.all(id) {
			if l.idOn(stack, d, row.NodeId, row.NodeName) == id {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// idOn returns the id that data has on a node. formerName counts if the node was removed.
func (l *Ledger) idOn(stack string, d spec.Data, node, formerName string) string {
	if !api.PerTask(d.Name) {
		return api.VolumeID(stack, d.Name)
	}
	names := api.TaskNames{Node: formerName}
	if n := l.view.Node(node); n != nil {
		names = api.TaskNames{Node: n.Name, Label: func(name string) string { return n.Labels[name] }}
	}
	return api.VolumeID(stack, d.NameFor(names))
}

// edit returns the ledger's own copy of a row, which may be changed.
func (l *Ledger) edit(row *api.Volume) *api.Volume {
	if l.changed[row.Key()] == nil {
		row = proto.CloneOf(row)
		l.changed[row.Key()], l.copiesOf(row.Id).live[row.NodeId] = row, row
	}
	return l.changed[row.Key()]
}

// Take adds the changes of the rows with these keys to an entry, unless an earlier entry has them.
func (l *Ledger) Take(keys []string, entry *api.Changes) (added int) {
	for _, key := range keys {
		row := l.changed[key]
		if row == nil || l.taken[key] || !l.recorded || l.deleted[key] && row.Epoch == 0 {
			continue
		}
		if l.taken[key], added = true, added+1; entry.Volumes == nil {
			entry.Volumes = &api.ChangeVolumes{}
		}
		if l.deleted[key] {
			entry.Volumes.Delete = append(entry.Volumes.Delete, row)
		} else {
			entry.Volumes.Put = append(entry.Volumes.Put, row)
		}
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

// splitSlot returns the name of the service and the key in the id of a slot.
func splitSlot(id string) (service, key string) {
	_, name := spec.SplitServiceID(id)
	service, key, _ = strings.Cut(name, ".")
	return service, key
}

func lists(row *api.Volume, slot string) bool {
	_, is := slices.BinarySearch(row.GetSlots(), slot)
	return is
}

func addSlot(row *api.Volume, slot string) {
	if i, is := slices.BinarySearch(row.Slots, slot); !is {
		row.Slots = slices.Insert(row.Slots, i, slot)
	}
}

// hasStarted reports whether the program of a task has run.
func hasStarted(t *api.Task) bool {
	st := t.Status.GetState()
	return t.Status.GetStartedAt() != nil || st == api.TaskState_TASK_STATE_STARTING ||
		st == api.TaskState_TASK_STATE_RUNNING || st == api.TaskState_TASK_STATE_COMPLETE
}
