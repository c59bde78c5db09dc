package dispatch

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/api/resume"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// An assignment tells an agent to run one task. The first one for a task, say web.1#3, has all that the agent needs:
// the spec with its placeholders filled in, files, networks and volumes. Later ones only have the few fields that can
// change, such as the order to stop. Each session remembers those fields as it has last sent them (sentTasks), and so
// knows which tasks need another assignment.

// sentTasks holds what a session has sent about each task, by task id.
type sentTasks map[string]resume.Task

// sentOf returns the part of a task's assignment that can change, and the time that tells it from an earlier task with
// the same id. Hold has the agent prepare the task without starting it, and Drained lets it carry out a stop.
func sentOf(t *api.Task) resume.Task {
	return resume.Task{
		Created: t.CreatedAt.AsTime().UnixNano(), Desired: t.Desired, Hold: t.Hold, Drained: t.Drained,
		Lost: t.Status.GetState() == api.TaskState_TASK_STATE_LOST, Revision: t.Revision.GetId(),
	}
}

// isReassigned reports whether the node of a task has to be told about its change. Either side may be nil.
func isReassigned(before, after *api.Task) bool {
	if before == nil || after == nil {
		return true
	}
	return before.NodeId != after.NodeId || sentOf(before) != sentOf(after)
}

// all returns the ids of the tasks that were sent, and of those that a node has now. Some may appear twice.
func (known sentTasks) all(v state.View, node string) []string {
	ids := make([]string, 0, len(known))
	stillOnNode := 0
	for id := range v.TaskIDsOn(node) {
		if _, wasSent := known[id]; wasSent {
			stillOnNode++
		}
		ids = append(ids, id)
	}
	// Some of the sent tasks are no longer on the node. update needs their ids to tell the agent that they are gone.
	if stillOnNode < len(known) {
		ids = slices.AppendSeq(ids, maps.Keys(known))
	}
	return ids
}

// update returns the assignments that bring the agent of a node up to date with the tasks given by id, and records
// them as sent.
func (known sentTasks) update(a assigner, node string, ids []string) *api.Assignments {
	m := &api.Assignments{}
	slices.Sort(ids)
	for _, id := range ids {
		sent, wasSent := known[id]
		t := a.view.Task(id)
		if t.GetNodeId() != node { // its row was deleted, or a task on another node has the id now
			if wasSent {
				delete(known, id)
				m.Removed = append(m.Removed, id)
			}
			continue
		}
		current := sentOf(t)
		if current == sent { // never for an unsent task, whose sent is zero
			continue
		}
		known[t.Id] = current
		// A new task may reuse an id, and a new revision has other files. Both need the whole assignment.
		agentHasSpec := sent.Created == current.Created && sent.Revision == current.Revision
		m.Tasks = append(m.Tasks, a.assignment(t, agentHasSpec))
	}
	return m
}

// assigner builds assignments from one view.
type assigner struct {
	view state.View
	open Opener
	log  *slog.Logger
}

// Assignment returns what the agent of a task's node is sent first, for simulations of agents.
func Assignment(v state.View, open Opener, t *api.Task) *api.Assignment {
	return assigner{v, open, slog.New(slog.DiscardHandler)}.assignment(t, false)
}

// assignment returns everything that the agent needs to run t. If the agent already has the task's spec and files,
// that is only the part that can change.
func (a assigner) assignment(t *api.Task, agentHasSpec bool) *api.Assignment {
	as := &api.Assignment{
		TaskId: t.Id, Desired: t.Desired, Version: t.Version, Slot: t.SlotId, NotBefore: t.NotBefore,
		CreatedAt: t.CreatedAt, Status: phrase.Worded(t.Status), Hold: t.Hold, Drained: t.Drained,
		Console: t.Console != nil,
	}
	if as.Console { // the agent tells the operator why the console is closed
		as.StopReason = phrase.Worded(t).StopReason
	}
	if agentHasSpec {
		return as
	}
	svc := a.view.Service(t.ServiceId)
	if svc == nil {
		return as // the service was deleted, so there is nothing to build the rest from
	}

	names := state.NamesOf(a.view, t) // the values of placeholders such as task.slot
	as.Stack = svc.Stack
	as.StackCreatedAt = a.view.Stack(svc.Stack).GetCreatedAt()
	as.Service = svc.Name
	as.Mode = svc.Spec.Mode
	// Other programs discover the tasks of a service by these, and must not find a console.
	if !as.Console {
		as.Labels = names.FillMap(svc.Spec.Labels)
		as.Ports = svc.Spec.Ports
		as.Aliases = svc.Spec.Aliases
	}
	as.Run = t.Run
	as.Revision = t.Revision.GetId()
	as.Generations = t.Generations // which copy of each volume it mounts
	task := a.view.Version(t.ServiceId, t.Version).GetTask()
	// The version gives the spec, and the revision gives the current contents of the files that the task reloads.
	declared := names.FillSpec(spec.Revised(task, t.Revision))
	as.Spec = declared
	// A job's run may have been started with another command. svc.Run is the newest run, so its command doesn't apply
	// to the tasks of earlier ones. Other services have no run, and keep the declared command.
	if svc.Run.GetNumber() == t.Run {
		as.Spec = withRunCommand(declared, svc.Run.GetCommand(), names)
	}
	if state.Ended(t.Status.GetState()) {
		return as // it never starts again, so it needs no secrets, networks or volumes
	}

	if t.Deadline != nil { // it is sent as a duration, because the node's clock may differ from the leader's
		as.TimeLeft = durationpb.New(time.Until(t.Deadline.AsTime()))
	}
	// All three read as.Spec, which is complete by now except for the values of secrets. The first fills those in,
	// but only in declared words of the command, because a run's command may have text from anywhere.
	a.addFilesAndRights(as, svc, names, declared.GetCommand())
	a.addNetworks(as, svc, t)
	a.addVolumes(as, svc, names)
	return as
}

// withRunCommand returns a task's spec with the command that its job's run was started with, if there is one.
func withRunCommand(declared *api.TaskSpec, command []string, names api.TaskNames) *api.TaskSpec {
	if declared == nil || len(command) == 0 {
		return declared
	}
	task := proto.CloneOf(declared)
	task.Command = slices.Clone(command)
	for i, word := range command {
		// A webhook that starts a job passes the declared words again, with their placeholders, which have to be filled
		// in. Any other word is taken literally, even if it looks like a placeholder.
		if filled := names.Fill(word); slices.Contains(declared.Command, filled) {
			task.Command[i] = filled
		}
	}
	return task
}

// addNetworks adds the networks that an assignment's spec names.
func (a assigner) addNetworks(as *api.Assignment, svc *api.Service, t *api.Task) {
	for _, name := range as.Spec.GetNetworks() {
		if n := a.view.Network(state.NetworkID(svc.Stack, name)); n != nil {
			as.Networks = append(as.Networks, &api.TaskNetwork{
				Spec: n.Spec, Id: n.Id, Vni: n.Vni, Subnet: n.Subnet, Address: t.Addresses[name], Mtu: n.Mtu,
			})
		} else if external := a.view.DeclaredNetwork(svc, name); external != nil { // Docker's networks have no rows
			as.Networks = append(as.Networks, &api.TaskNetwork{Spec: external})
		}
	}
	if n := hostnameNetwork(svc.Spec, as.Spec, as.Networks); n != nil {
		n.HasHostname = true
	}
}

// addVolumes adds the volumes that an assignment's spec mounts, from the release that declares its version.
func (a assigner) addVolumes(as *api.Assignment, svc *api.Service, names api.TaskNames) {
	stack := a.view.StackOf(svc, as.Version)
	for _, mount := range as.Spec.GetMounts() {
		if mount.Type != api.MountVolume {
			continue
		}
		declared := spec.DeclaredVolume(stack, mount.Source)
		if declared == nil {
			as.Volumes = append(as.Volumes, volumesByFilledName(stack, names, mount.Source)...)
			continue
		}
		vol := withoutBackup(names.FillVolume(declared))
		// A volume that mirrors a folder of a Compose project also gets later changes to its files, so the node needs
		// their versions. A playbook's volume only gets its files when a copy is created.
		if spec.ProjectVolume(stack, svc.Spec, mount) != nil {
			vol = spec.AssignedFolder(stack, vol, a.view.Releases(svc.Stack))
		} else {
			vol = spec.WithFileContents(stack, vol)
		}
		as.Volumes = append(as.Volumes, vol)
	}
}

// volumesByFilledName returns the volumes that have a name once their placeholders are filled in: a mount says data-1,
// where the stack says "data-" followed by task.slot.
func volumesByFilledName(stack *api.StackSpec, names api.TaskNames, name string) (all []*api.VolumeSpec) {
	for _, declared := range stack.GetVolumes() {
		if vol := names.FillVolume(declared); vol.Name == name {
			all = append(all, spec.WithFileContents(stack, withoutBackup(vol)))
		}
	}
	return all
}

// withoutBackup returns a volume as tasks have it. Its backups don't concern them, and come with orders of their own.
func withoutBackup(vol *api.VolumeSpec) *api.VolumeSpec {
	if vol.Backup != nil {
		vol = proto.CloneOf(vol)
		vol.Backup = nil
	}
	return vol
}
