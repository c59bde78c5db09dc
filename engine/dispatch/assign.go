package dispatch

import (
	"log/slog"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/api/resume"
	"orch/engine/security/access"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// sentTasks holds what a session has sent about each task, by task id.
type sentTasks map[string]resume.Task

func sentOf(t *api.Task) resume.Task {
	return resume.Task{
		Created: t.CreatedAt.AsTime().UnixNano(), Desired: t.Desired, Hold: t.Hold, Drained: t.Drained,
		Lost: t.Status.GetState() == api.TaskState_TASK_STATE_LOST, Revision: t.Revision.GetId(),
	}
}

// reassigned reports whether the node of a task has to know of its change. Either side may be nil.
func reassigned(before, after *api.Task) bool {
	return before == nil || after == nil || before.NodeId != after.NodeId || sentOf(before) != sentOf(after)
}

// all returns the ids of the tasks that were sent, and of those that a node has now.
func (known sentTasks) all(v state.View, node string) []string {
	ids, gone := make([]string, 0, len(known)), len(known)
	for id := range v.TaskIDsOn(node) {
		if _, sent := known[id]; sent {
			gone--
		}
		ids = append(ids, id)
	}
	if gone > 0 {
		ids = slices.AppendSeq(ids, maps.Keys(known))
	}
	return ids
}

// update returns the assignments that bring the agent of a node up to date with the tasks given by id.
func (known sentTasks) update(a assigner, node string, ids []string) *api.Assignments {
	m := &api.Assignments{}
	slices.Sort(ids)
	for _, id := range ids {
		was, has := known[id]
		switch t := a.view.Task(id); {
		case t.GetNodeId() == node && sentOf(t) != was:
			is := sentOf(t)
			known[t.Id] = is
			m.Tasks = append(m.Tasks, a.assignment(t, was.Created == is.Created && was.Revision == is.Revision))
		case t.GetNodeId() != node && has:
			delete(known, id)
			m.Removed = append(m.Removed, id)
		}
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

// assignment returns all that the agent needs to run t. If the agent knows the task, that is only
// the part that can change.
func (a assigner) assignment(t *api.Task, known bool) *api.Assignment {
	as := &api.Assignment{
		TaskId: t.Id, Desired: t.Desired, Version: t.Version, Slot: t.SlotId, NotBefore: t.NotBefore,
		CreatedAt: t.CreatedAt, Status: phrase.Worded(t.Status), Hold: t.Hold, Drained: t.Drained,
	}
	if as.Console = t.Console != nil; as.Console {
		as.StopReason = phrase.Worded(t).StopReason
	}
	if known {
		return as
	}
	svc := a.view.Service(t.ServiceId)
	if svc == nil {
		return as
	}
	as.Stack, as.Service, as.Labels = svc.Stack, svc.Name, svc.Spec.Labels
	as.Mode, as.Ports, as.Aliases = svc.Spec.Mode, svc.Spec.Ports, svc.Spec.Aliases
	if as.Console { // other programs discover the tasks of a service by these
		as.Labels, as.Ports, as.Aliases = nil, nil, nil
	}
	as.StackCreatedAt, as.Run = a.view.Stack(svc.Stack).GetCreatedAt(), t.Run
	names := state.NamesOf(a.view, t)
	as.Labels = names.FillMap(as.Labels)
	as.Revision, as.Generations = t.Revision.GetId(), t.Generations
	task := a.view.Version(t.ServiceId, t.Version).GetTask()
	as.Spec = names.FillSpec(spec.Revised(task, t.Revision))
	declared := as.Spec.GetCommand()
	if run := svc.Run; len(run.GetCommand()) > 0 && run.Number == t.Run && as.Spec != nil {
		as.Spec = proto.CloneOf(as.Spec)
		as.Spec.Command = slices.Clone(run.Command)
		for i, word := range run.Command {
			if filled := names.Fill(word); slices.Contains(declared, filled) { // a webhook repeats the declared words
				as.Spec.Command[i] = filled
			}
		}
	}
	if state.Ended(t.Status.GetState()) {
		return as
	}
	if t.Deadline != nil {
		as.TimeLeft = durationpb.New(time.Until(t.Deadline.AsTime()))
	}
	a.provide(as, svc, names, declared)
	for _, name := range as.Spec.GetNetworks() {
		if n := a.view.Network(state.NetworkID(svc.Stack, name)); n != nil {
			as.Networks = append(as.Networks, &api.TaskNetwork{
				Spec: n.Spec, Id: n.Id, Vni: n.Vni, Subnet: n.Subnet, Address: t.Addresses[name], Mtu: n.Mtu,
			})
		} else if n := a.view.DeclaredNetwork(svc, name); n != nil {
			as.Networks = append(as.Networks, &api.TaskNetwork{Spec: n})
		}
	}
	if n := hostnameNetwork(svc.Spec, as.Spec, as.Networks); n != nil {
		n.HasHostname = true
	}
	stack := a.view.StackOf(svc, t.Version)
	for _, mount := range as.Spec.GetMounts() {
		if mount.Type != api.MountVolume {
			continue
		}
		if vol := spec.DeclaredVolume(stack, mount.Source); vol != nil {
			vol = withoutBackup(names.FillVolume(vol))
			if spec.ProjectVolume(stack, svc.Spec, mount) != nil {
				vol = spec.AssignedFolder(stack, vol, a.view.Releases(svc.Stack))
			} else {
				vol = spec.WithFileContents(stack, vol)
			}
			as.Volumes = append(as.Volumes, vol)
			continue
		}
		for _, vol := range stack.GetVolumes() { // its name has placeholders
			if vol = names.FillVolume(vol); vol.Name == mount.Source {
				as.Volumes = append(as.Volumes, spec.WithFileContents(stack, withoutBackup(vol)))
			}
		}
	}
	return as
}

// provide gives an assignment its secrets, its configs and its rights to images, and returns the values of the secrets
// by name. declared is as for fillSecrets.
func (a assigner) provide(
	as *api.Assignment, svc *api.Service, names api.TaskNames, declared []string,
) map[string]string {
	as.ImageRights = access.ImageRights(a.view, svc.Stack, as.Spec)
	values, secrets := map[string]string{}, []*api.TaskFile(nil)
	for _, ref := range as.Spec.GetSecrets() {
		f := a.secret(svc, ref)
		if f == nil {
			continue
		}
		values[ref.Name] = string(f.Content)
		if !ref.ValueOnly {
			secrets = append(secrets, f)
		}
	}
	fillSecrets(as, declared, values)
	for _, ref := range as.Spec.GetConfigs() {
		if c := a.config(svc, ref); c != nil {
			text := api.FillSecrets(names.Fill(string(c.Content)), values)
			as.Files = append(as.Files, &api.TaskFile{
				Name: ref.Name, Path: ref.Path, Mode: ref.Mode, Content: []byte(text), OnChange: ref.OnChange,
				Writable: ref.Writable, Folder: ref.Folder, IsLink: ref.IsLink, IsFolder: ref.IsFolder,
				Private: c.Private,
			})
		}
	}
	as.Files = append(as.Files, secrets...)
	return values
}

// withoutBackup returns a volume as tasks have it. Its backups don't concern them, and come with orders of their own.
func withoutBackup(vol *api.VolumeSpec) *api.VolumeSpec {
	if vol.Backup != nil {
		vol = proto.CloneOf(vol)
		vol.Backup = nil
	}
	return vol
}

// fillSecrets gives an assignment the values of its secrets. The run of a job may have a command of its own, with text
// from anywhere, such as an event. So only the words of the declared command are filled in.
func fillSecrets(as *api.Assignment, declared []string, values map[string]string) {
	names := api.CommandSecrets(as.Spec)
	for _, ref := range as.Spec.GetSecrets() {
		if ref.ValueOnly { // the agent has to conceal it, and finds the others in their files
			names = append(names, ref.Name)
		}
	}
	for _, name := range names {
		if value, ok := values[name]; ok && utf8.ValidString(value) { // other text couldn't be sent
			if as.SecretValues == nil {
				as.SecretValues = map[string]string{}
			}
			as.SecretValues[name] = value
		}
	}
	command := as.Spec.GetCommand()
	as.Spec, as.SecretEnv = api.FillProgram(as.Spec, values)
	for i, word := range command {
		if api.HasSecret(word) && !slices.Contains(declared, word) {
			as.Spec.Command[i] = word // in the copy that FillProgram has made
		}
	}
}

// config returns the config's content that a version refers to, from the newest release that has
// it, or nil.
func (a assigner) config(svc *api.Service, ref *api.FileRef) *api.ConfigSpec {
	all := a.view.Releases(svc.Stack)
	for i := len(all) - 1; i >= 0; i-- {
		if c := spec.Find(all[i].Spec.Configs, ref.Name); c != nil && c.Digest == ref.Digest {
			return c
		}
	}
	a.log.Error("cannot find the content of a config", "service", svc.Id, "config", ref.Name)
	return nil
}

// secret returns the secret's decrypted value that a version refers to, or nil.
func (a assigner) secret(svc *api.Service, ref *api.FileRef) *api.TaskFile {
	for _, stack := range []string{svc.Stack, ""} {
		for _, s := range a.view.SecretValues(stack, ref.Name) {
			if s.Digest != ref.Digest {
				continue
			}
			value, err := a.open(state.SecretID(stack, ref.Name), s.Sealed)
			if err != nil {
				a.log.Error("cannot decrypt a secret", "service", svc.Id, "secret", ref.Name, "error", err)
				return nil
			}
			return &api.TaskFile{
				Name: ref.Name, Path: ref.Path, Mode: ref.Mode, Content: value, Secret: true, OnChange: ref.OnChange,
			}
		}
	}
	return nil
}
