package volume

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// Undelete takes the copies that a request names out of the trash, with all that the same operation has replaced. The
// copies that have their slots or their nodes go to the trash in turn, so a second Undelete reverts the first.
func Undelete(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
	rows, err := findTrashed(v, r, isKept)
	if api.IsStackName(r.Volume) {
		rows, err = lastReplaced(v, r)
	}
	if err != nil {
		return nil, err
	}
	if s := state.VolumeSnapshotOf(rows[0]); s.GetTakenAt() != nil && r.Generation == nil {
		return nil, refuse(state.NotFound, "volume %q has only a snapshot from before release %d in the trash: "+
			"`orch stack rollback %s --data` takes code and data back, and `--generation %d` only the data",
			r.Volume, s.Release, rows[0].Stack(), rows[0].Generation)
	}
	if rows[0].Unowned {
		return nil, refuse(state.InUse, "volume %q on node %q isn't this cluster's: `orch volume adopt %[1]s "+
			"%[3]s` takes it over", r.Volume, rows[0].NodeName, flagsOf(rows[0], v.Copies(r.Volume)))
	}
	e := newEdit(v, now)
	if err := e.chooseAll(rows, by); err != nil {
		return nil, err
	}
	return e.change(), nil
}

// Adopt makes a copy the data of its volume: one that is unowned, in doubt after a restore, or one of several. For a
// folder or an external volume, it also accepts a node that has no row yet, and the agent there checks it.
func Adopt(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
	e := newEdit(v, now)
	e.only = r.Only
	if row, n := putBack(v, r); row != nil && !r.Only {
		if err := checkIdle(row); err != nil {
			return nil, err
		}
		row = e.row(row)
		e.relocate(row, n)
		row.Missing, row.Outdated, row.Restored, row.ChosenAt = false, false, false, timestamppb.New(now)
		if err := e.checkNodes(row); err != nil {
			return nil, err
		}
		return e.change(), nil
	}
	row, err := findAdoptable(v, r)
	if err != nil {
		return nil, err
	}
	if err := e.chooseAll([]*api.Volume{row}, by); err != nil {
		return nil, err
	}
	if len(e.keys) == 1 && !row.InTrash() && !row.Unowned && !row.Outdated {
		return nil, refuse(state.InUse, "there is nothing to adopt: the copy of volume %q on node %q is the cluster's "+
			"own, and no other one is in its way", row.Id, row.NodeName)
	}
	if err := e.checkNodes(e.row(row)); err != nil {
		return nil, err
	}
	return e.change(), nil
}

// putBack returns the row of a folder or an external volume and the other node that a request says has it now, or nil.
func putBack(v state.View, r *api.VolumeRequest) (*api.Volume, *api.Node) {
	n := v.NodeNamed(r.Node)
	if n == nil {
		n = v.Node(r.Node)
	}
	if n == nil || !state.KnowsRows(n) || v.CopyOn(r.Volume, n.Id) != nil {
		return nil, nil
	}
	rows := filter(v.Copies(r.Volume), func(c *api.Volume) bool {
		return !isListed(c) && !c.Unowned && !c.InTrash() && !c.PerNode
	})
	if len(rows) > 1 {
		rows = filter(rows, func(c *api.Volume) bool { return isInDoubt(v, c) })
	}
	if len(rows) != 1 {
		return nil, nil
	}
	return rows[0], n
}

// findAdoptable returns the one row that a request to adopt means.
func findAdoptable(v state.View, r *api.VolumeRequest) (*api.Volume, error) {
	found, err := Find(v, r)
	if err != nil {
		return nil, err
	}
	for _, prefer := range []func(*api.Volume) bool{
		func(c *api.Volume) bool { return isKept(c) && !c.Missing && v.Node(c.NodeId) != nil },
		func(c *api.Volume) bool { return c.Unowned || c.Outdated || !c.InTrash() },
	} {
		if preferred := filter(found, prefer); len(preferred) > 0 {
			found = preferred
		}
	}
	if len(found) > 1 {
		return nil, ambiguous(found)
	}
	return found[0], checkPresent(v, found[0])
}

// checkPresent returns an error if a copy can't take the place of another one.
func checkPresent(v state.View, row *api.Volume) error {
	switch {
	case state.IsIncomplete(row):
		return refuse(state.InUse, "generation %d of volume %q is a snapshot that isn't complete, so it can't be used",
			row.Generation, row.Id)
	case v.Node(row.NodeId) == nil:
		return refuse(state.InUse, "volume %q is on node %q, which was removed: join its host again first",
			row.Id, row.NodeName)
	case row.Missing:
		return refuse(state.InUse, "volume %q is gone from node %q: put it back first", row.Id,
			row.NodeName)
	case !row.Exists && !row.Unowned:
		return refuse(state.InUse, "volume %q on node %q has no data yet",
			row.Id, row.NodeName)
	}
	return nil
}

// checkFormer returns an error if a row's former volume can't become the data of its tasks.
func checkFormer(v state.View, row *api.Volume) error {
	if row.Former == "" {
		return nil
	}
	if HasNoTrash(v, row) {
		return refuse(state.InUse, "cannot use the Docker volume %q: the agent of node %q is too old for that; "+
			"upgrade it, or declare volume(%[1]q, external = True)", row.Former, row.NodeName)
	}
	for _, c := range v.VolumesAt(row.NodeId) {
		borrows := c.Kind == api.VolumeExternal && c.Name() == row.Former && len(v.VolumeUsers(c)) > 0
		if c.Id != row.Id && !c.InTrash() && (borrows || c.Adopted && c.Former == row.Former) {
			return refuse(state.InUse, "the Docker volume %q on node %q already has the data of volume %q: "+
				"`orch volume abandon %s --node %[2]s` lets the tasks start on an empty one",
				row.Former, row.NodeName, c.Id, row.Id)
		}
	}
	return nil
}

// chooseAll chooses rows, and the other ones in the trash that their operation has replaced.
func (e *edit) chooseAll(rows []*api.Volume, by string) error {
	if id := rows[0].Trash.GetOperation(); id != "" && isKept(rows[0]) {
		rows = append(slices.Clip(rows), filter(e.view.TrashedVolumes(), func(c *api.Volume) bool {
			return c.Trash.Operation == id && (c.NodeId != rows[0].NodeId || c.Id != rows[0].Id)
		})...)
	}
	for _, row := range rows {
		if err := e.choose(row, by); err != nil {
			return err
		}
	}
	return nil
}

// choose makes a copy the data of its slots and of those of its rivals, which go to the trash.
func (e *edit) choose(old *api.Volume, by string) error {
	if !isKept(old) {
		return refuse(state.InUse, "volume %q on node %q is being purged, which can't be undone", old.Id, old.NodeName)
	}
	if state.IsIncomplete(old) {
		return checkPresent(e.view, old)
	}
	rivals, err := rivalsOf(e.view, old)
	if e.only {
		rivals, err = filter(e.view.Copies(old.Id), func(c *api.Volume) bool { return c != old && !c.InTrash() }), nil
	}
	if err == nil {
		err = cmp.Or(checkIdle(append(rivals, old)...), checkFormer(e.view, old))
	}
	if err == nil && len(rivals) > 0 {
		err = checkPresent(e.view, old)
	}
	if err != nil {
		return err
	}
	row := e.row(old)
	row.Trash, row.Outdated, row.Restored, row.ChosenAt = nil, false, false, timestamppb.New(e.now)
	if row.Unowned {
		if row.Exists && !row.Empty && row.Mark != "" { // the mark is of the data that this copy has replaced
			row.Mark = unknownMark
		}
		row.Unowned, row.Adopted, row.Exists, row.Empty = false, true, true, false
	}
	for _, rival := range rivals {
		if !e.has(rival.Key()) {
			e.replace(rival, old, by)
		}
	}
	row.Slots = slices.Compact(slices.Sorted(slices.Values(row.Slots)))
	return nil
}

// replace gives the slots of a rival to the chosen copy. The rival goes to the trash, unless slots stay with it.
func (e *edit) replace(rival, chosen *api.Volume, by string) {
	row, staying := e.row(chosen), e.stayingSlots(rival, chosen)
	taken := slices.DeleteFunc(slices.Clone(rival.Slots), func(id string) bool { return slices.Contains(staying, id) })
	if len(taken) > 0 {
		row.PerNode = rival.PerNode && (row.PerNode || len(row.Slots) == 0)
		row.Slots, row.OnRemove = append(row.Slots, taken...), rival.OnRemove
	}
	isDeclared := func(id string) bool { return state.Declared(e.view.Slot(id)) }
	isSound := !rival.Missing && !rival.Outdated && !rival.Unowned // a global service waits for a node that is down
	if slices.ContainsFunc(staying, isDeclared) && isSound {
		kept := e.row(rival)
		kept.Slots = staying
		kept.PerNode = !slices.ContainsFunc(staying, func(id string) bool { return !isGlobal(e.view, id) })
		return
	}
	replaced := e.trash(rival, phrase.TrashReplaced(row.Generation, row.NodeName), by)
	replaced.Trash.Operation = chosen.Trash.GetOperation()
	replaced.Trash.Unseen = e.view.Node(rival.NodeId).GetStatus() != api.NodeUp
	e.bringFolders(chosen.Trash.GetOperation(), rival.NodeId, row.NodeId)
}

// stayingSlots returns the slots of a rival on another node that don't go to the chosen copy: those of global services,
// and other replicas than the chosen copy has had, if they are declared and their own copy is sound.
func (e *edit) stayingSlots(rival, chosen *api.Volume) (staying []string) {
	if rival.NodeId == chosen.NodeId {
		return nil
	}
	v, groups := e.view, groupsOf(e.view, chosen)
	isOnly := groups.IsShared(chosen.Name()) || chosen.PerNode && groups.HasOneCopy(chosen.Name())
	own, ownCopies := servicesOf(v, chosen), !e.only && !isInDoubt(v, rival) && !isOnly
	if len(own) > 0 && groups.IsPerNode(chosen.Name()) {
		own = servicesOf(v, rival) // other services have their own copies, too
	}
	for _, id := range rival.Slots {
		owner, _ := state.TwinOf(id) // a twin goes where its slot does
		slot := v.Slot(owner)
		isReplica := ownCopies && state.Declared(slot) && slices.Contains(own, slot.ServiceId)
		if !slices.Contains(chosen.Slots, owner) && (isReplica || isGlobal(v, id)) {
			staying = append(staying, id)
		}
	}
	return staying
}

func isGlobal(v state.View, slot string) bool {
	return v.Service(v.Slot(slot).GetServiceId()).GetSpec().GetMode() == api.ModeGlobal
}

// bringFolders has the folders and external volumes that an operation has moved go with the copies that return. They
// have no rows in the trash, but the move has left them as they were.
func (e *edit) bringFolders(operation, from, to string) {
	if operation == "" || from == to {
		return
	}
	for _, old := range e.view.VolumesAt(from) {
		moved := old.Kind != api.VolumeManaged && old.Operation.GetId() == operation && old.NodeId == from
		if moved && !old.InTrash() && !e.hasCopyOn(old.Id, to) {
			row := e.row(old)
			row.Mark, row.Missing, row.Outdated, row.ChosenAt = "", false, false, timestamppb.New(e.now)
			e.relocate(row, e.view.Node(to))
		}
	}
}

// rivalsOf returns the copies outside the trash whose place a row takes. The copies of other replicas are no rivals.
func rivalsOf(v state.View, row *api.Volume) ([]*api.Volume, error) {
	others := filter(v.Copies(row.Id), func(c *api.Volume) bool { return c != row && !c.InTrash() })
	rivals := filter(others, func(c *api.Volume) bool { return c.NodeId == row.NodeId || sharesSlot(c, row) })
	// What a global service has left behind is a choice like any other for the service that has the volume now.
	g := groupsOf(v, row)
	hasHeir := !row.InTrash() && !row.Unowned && v.DeclarationOf(row) == state.Pinned && len(g.Global(row.Name())) == 0
	inherited := hasHeir && len(v.VolumeUsers(row)) == 0
	isOfNode := func(c *api.Volume) bool { return c.PerNode && (!hasHeir || len(v.VolumeUsers(c)) > 0) }
	if isOfNode(row) {
		return rivals, nil
	}
	others = filter(others, func(c *api.Volume) bool { return !isOfNode(c) && !slices.Contains(rivals, c) })
	isClaimed := func(c *api.Volume) bool { return len(servicesOf(v, c)) > 0 }
	claimed, own := filter(others, isClaimed), servicesOf(v, row)
	switch {
	case row.InTrash() && (len(own) > 0 || len(rivals) > 0):
	case len(claimed) > 0 && (isShared(v, row) || row.PerNode && g.HasOneCopy(row.Name())):
		rivals = append(rivals, claimed...)
	case len(own) > 0:
	case len(claimed) <= 1 && !isAwaited(v, row):
		rivals = append(rivals, claimed...)
	default:
		doubted := filter(claimed, func(c *api.Volume) bool { return isInDoubt(v, c) })
		if named := filter(doubted, func(c *api.Volume) bool { return c.NodeName == row.NodeName }); len(named) == 1 {
			doubted = named
		}
		if len(doubted) > 1 {
			return nil, refuse(state.Invalid, "the copy on node %q could replace several of volume %q: %s; "+
				"abandon those that it doesn't replace first", row.NodeName, row.Id, choices(doubted))
		}
		rivals = append(rivals, doubted...)
	}
	// To adopt a former volume is to decline those on other nodes.
	if row.Unowned && row.Former != "" && g.HasOneCopy(row.Name()) {
		rivals = append(rivals, filter(others, func(c *api.Volume) bool {
			return c.Unowned && c.Former != "" && !isClaimed(c)
		})...)
	}
	// To adopt one of the cluster's own copies is to decide against those that no service uses.
	if !row.InTrash() && !row.Unowned {
		// Other services wait for this choice, even if a global one already runs on the copy.
		isReplica := func(slot string) bool { return !isGlobal(v, slot) }
		isIdle := func(c *api.Volume) bool {
			return len(c.Slots) > 0 && !c.Outdated && !slices.ContainsFunc(v.VolumeUsers(c), isReplica)
		}
		awaited := inherited || isShared(v, row) && !slices.ContainsFunc(v.VolumeUsers(row), isReplica)
		rivals = append(rivals, filter(others, func(c *api.Volume) bool {
			return (!c.Unowned || awaited) && (!isClaimed(c) || c.PerNode || isIdle(row) && isIdle(c))
		})...)
	}
	return rivals, nil
}

// isAwaited reports whether a replica that mounts a row's volume has no copy yet. It can take this one, so no other
// replica has to give up its own.
func isAwaited(v state.View, row *api.Volume) bool {
	g, copies := groupsOf(v, row), filter(v.Copies(row.Id), func(c *api.Volume) bool { return !c.InTrash() })
	return slices.ContainsFunc(g.Users(row.Name()), func(m place.Member) bool {
		slot := state.SlotID(spec.ServiceID(row.Stack(), m.Service.Name), m.Key)
		has := func(c *api.Volume) bool { return slices.Contains(c.Slots, slot) }
		return state.Declared(v.Slot(slot)) && !slices.ContainsFunc(copies, has)
	})
}

// isShared reports whether a row's volume should have one copy for all of its slots.
func isShared(v state.View, row *api.Volume) bool { return groupsOf(v, row).IsShared(row.Name()) }

// groupsOf returns who uses which data in the newest release of a row's stack.
func groupsOf(v state.View, row *api.Volume) *place.Groups {
	return place.GroupsIn(v, v.Release(row.Stack(), v.Stack(row.Stack()).GetRelease()).GetSpec())
}

// servicesOf returns the sorted ids of the declared services whose slots a row has, even if those are scaled away.
func servicesOf(v state.View, row *api.Volume) (ids []string) {
	for _, slot := range row.Slots {
		id, _, _ := strings.Cut(slot, ".")
		if svc := v.Service(id); svc != nil && !svc.Removed {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
