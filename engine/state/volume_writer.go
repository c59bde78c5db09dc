package state

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// An exclusive mount expects no other writer. So if db.1#2 replaces db.1#1, it is held until #1 has ended. Only tasks
// that replace each other are kept apart here: whether db.1 and db.2 may use the same data is up to the playbook and to
// placement.

// KnowsWriters is the command set since which Apply holds back a second writer, and the state has Volume.written,
// Version.release and Node.volumes_unreported.
const KnowsWriters = 13

// Writing is a task, and the volume or folder that it writes to.
type Writing struct {
	Task *api.Task
	Data string
}

// OtherWriter returns the task that has to end before t may start on a node, or nil. That is a task which t replaces,
// and which writes to one of t's exclusive mounts. A console never waits, as it doesn't write to exclusive data.
// OtherWriter reads the node's tasks, or the stack's for a volume that every node can mount.
func (v View) OtherWriter(t *api.Task, node string) *Writing {
	task := v.Version(t.ServiceId, t.Version).GetTask()
	if t.Console != nil || !slices.ContainsFunc(task.GetMounts(), spec.IsExclusive) {
		return nil
	}
	t = shallowTask(t)
	t.NodeId = node // the names of its volumes may depend on the node
	svc := v.Service(t.ServiceId)
	for _, m := range task.Mounts {
		if !spec.IsExclusive(m) {
			continue
		}
		source := NamesOf(v, t).Fill(m.Source)
		for _, other := range v.tasksWithAccess(t, svc, m) {
			// MayRun is false for a task that is held or has no node, so t doesn't wait for its own held successor.
			conflicts := MayRun(other) && v.mustStartAfter(t, other) && v.writesTo(other, m.Type, source)
			if !conflicts {
				continue
			}
			// Nobody can stop a task on a node that is down, so a task on shared storage doesn't wait for it.
			if other.NodeId == node || v.Node(other.NodeId).GetStatus() == api.NodeUp {
				return &Writing{Task: other, Data: source}
			}
		}
	}
	return nil
}

// tasksWithAccess returns the tasks that could reach what a placed task mounts: those on its node or, for a volume that
// every node can mount, its stack's tasks.
func (v View) tasksWithAccess(t *api.Task, svc *api.Service, m *api.Mount) []*api.Task {
	if m.Type == api.MountVolume && !spec.IsLocal(spec.DeclaredVolume(v.StackOf(svc, t.Version), m.Source)) {
		return list[*api.Task](v, taskTable, svc.Stack+"/")
	}
	return v.TasksOn(t.NodeId)
}

// mustStartAfter reports whether t takes the place of another task, and the stack hasn't asked for the two to overlap.
func (v View) mustStartAfter(t, other *api.Task) bool {
	stack, _ := spec.SplitServiceID(t.ServiceId)
	otherStack, _ := spec.SplitServiceID(other.ServiceId)
	if otherStack != stack || other.Id == t.Id || other.Console != nil {
		return false
	}
	if other.ServiceId != t.ServiceId {
		return v.Service(other.ServiceId).GetRemoved() // as when a service is renamed
	}

	if other.SlotId == t.SlotId { // a restart or an update
		return !v.startsFirst(t.ServiceId, t.Version) && !v.isStartFirstUpdate(t, other)
	}
	if regularSlot, isTwin := TwinOf(other.SlotId); isTwin && regularSlot == t.SlotId { // t is in db.1, other in db.1+
		if other.Version == t.Version {
			return false // the twin stands in for the slot until t serves
		}
		// A surge in progress is meant to run beside its slot. A twin that is left over from one has to end first.
		return !SlotRoleOf(v.Slot(other.SlotId)).InSurge()
	}
	// Tasks in other slots are peers, unless the service has changed its mode and so has got new slots. So a twin's
	// task doesn't wait for its regular slot either. The rollout checks that overlap, in whyResourcesForbidSurge.
	return v.HasFormerMode(other) && !v.startsFirst(t.ServiceId, t.Version)
}

// isStartFirstUpdate reports whether t brings another version to a slot for which a rollout has chosen start-first,
// whatever the service declares. A twin follows its regular slot.
func (v View) isStartFirstUpdate(t, predecessor *api.Task) bool {
	regularSlot, _ := TwinOf(t.SlotId)
	return t.Version != predecessor.Version && v.Slot(regularSlot).GetOrder() == api.OrderStartFirst
}

// startsFirst reports whether the tasks of a service's version are declared to start before their predecessors stop.
func (v View) startsFirst(service, version string) bool {
	svc := v.Service(service)
	declared := svc.GetSpec()
	if version != svc.GetVersion() { // look it up in the release that has declared that version
		declared = spec.Find(v.StackOf(svc, version).GetServices(), svc.GetName())
	}
	return declared.GetMode() != api.ModeJob && declared.GetUpdate().GetOrder() != api.OrderStopFirst
}

// HasFormerMode reports whether a placed task is from before its service's mode was changed.
func (v View) HasFormerMode(t *api.Task) bool {
	mode := v.Service(t.ServiceId).GetSpec().GetMode()
	isJobTask := t.Run > 0
	if mode == api.ModeJob {
		return !isJobTask
	}
	if isJobTask {
		return true
	}
	// The slots of a global service are named after their nodes, and those of a replicated one are numbered.
	key := NamesOf(v, t).Slot
	if mode == api.ModeGlobal {
		return key != v.Node(t.NodeId).GetName()
	}
	return !isNumbered(key)
}

// writesTo reports whether a placed task writes to source, which is a volume or a folder as the mount type kind says.
// For a folder, a path inside it or around it counts too.
func (v View) writesTo(t *api.Task, kind, source string) bool {
	names := NamesOf(v, t)
	return slices.ContainsFunc(v.Version(t.ServiceId, t.Version).GetTask().GetMounts(), func(m *api.Mount) bool {
		if m.Type != kind || m.ReadOnly {
			return false
		}
		mounted := names.Fill(m.Source)
		if mounted == source {
			return true
		}
		return kind == api.MountBind && spec.Overlap(path.Clean(mounted), path.Clean(source))
	})
}
