package dispatch

import (
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/security/outbound"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// builder builds what agents get from one view: assignments, orders and rows of the endpoint table.
type builder struct {
	view state.View
	open Opener
	log  *slog.Logger
}

// Assignment returns what the agent of a task's node is sent first, for simulations of agents.
func Assignment(v state.View, open Opener, t *api.Task) *api.Assignment {
	return builder{v, open, slog.New(slog.DiscardHandler)}.fullAssignment(t)
}

// briefAssignment returns the assignment for an agent that already has a task's spec and files.
func briefAssignment(t *api.Task) *api.Assignment {
	as := &api.Assignment{
		TaskId: t.Id, Desired: t.Desired, Version: t.Version, Slot: t.SlotId, NotBefore: t.NotBefore,
		CreatedAt: t.CreatedAt, Status: phrase.Worded(t.Status), Hold: t.Hold, Drained: t.Drained,
		Console: t.Console != nil,
	}
	if as.Console { // the agent tells the operator why the console is closed
		as.StopReason = phrase.Worded(t).StopReason
	}
	return as
}

// fullAssignment returns everything that the agent needs to run a task.
func (b builder) fullAssignment(t *api.Task) *api.Assignment {
	as := briefAssignment(t)
	svc := b.view.Service(t.ServiceId)
	if svc == nil {
		return as // the service was deleted, so there is nothing to build the rest from
	}

	names := state.NamesOf(b.view, t) // the values of placeholders such as task.slot
	as.Stack = svc.Stack
	as.StackCreatedAt = b.view.Stack(svc.Stack).GetCreatedAt()
	as.Service = svc.Name
	as.Mode = svc.Spec.Mode
	// Other programs discover the tasks of a service by these, and must not find a console.
	if !as.Console {
		as.Labels = names.FillMap(svc.Spec.Labels)
		as.Ports = svc.Spec.Ports
		as.AwaitedPorts = t.AwaitedPorts
		as.Aliases = svc.Spec.Aliases
	}
	as.Run = t.Run
	as.Revision = t.Revision.GetId()
	as.Generations = t.Generations // which copy of each volume it mounts
	task := b.view.Version(t.ServiceId, t.Version).GetTask()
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
	b.addFilesAndRights(as, svc, names, declared.GetCommand())
	b.addOtherPasswords(as, svc, t.Revision)
	b.addNetworks(as, svc, t)
	b.addVolumes(as, svc, names)
	b.addFilledFolders(as, t)
	if folders := b.view.InheritedFolders(t); folders.From != nil && folders.From.NodeId == t.NodeId {
		as.InheritsFrom, as.InheritedFolders = folders.From.Id, folders.Paths
	}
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
func (b builder) addNetworks(as *api.Assignment, svc *api.Service, t *api.Task) {
	for _, name := range as.Spec.GetNetworks() {
		if n := b.view.Network(state.NetworkID(svc.Stack, name)); n != nil {
			as.Networks = append(as.Networks, &api.TaskNetwork{
				Spec: n.Spec, Id: n.Id, Vni: n.Vni, Subnet: n.Subnet, Address: t.Addresses[name], Mtu: n.Mtu,
				BlocksLinkLocal: outbound.BlocksLinkLocal(b.view, svc.Stack),
			})
		} else if external := b.view.DeclaredNetwork(svc, name); external != nil { // Docker's networks have no rows
			as.Networks = append(as.Networks, &api.TaskNetwork{Spec: external})
		}
	}
	served := &api.ServiceSpec{Routes: svc.Spec.Routes, Ports: portsWithDefaults(b.view.Stack(svc.Stack), svc.Spec)}
	if n := hostnameNetwork(served, as.Spec, as.Networks); n != nil {
		n.HasHostname = true
	}
}

// addVolumes adds the volumes that an assignment's spec mounts, from the release that declares its version.
func (b builder) addVolumes(as *api.Assignment, svc *api.Service, names api.TaskNames) {
	stack := b.view.StackOf(svc, as.Version)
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
			vol = spec.AssignedFolder(stack, vol, b.view.Releases(svc.Stack))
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
		vol.History = nil // only a volume with a backup has one
	}
	return vol
}
