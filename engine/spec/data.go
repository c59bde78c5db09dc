package spec

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// Data is a volume or a folder that exists on one node only, and so ties a task to that node.
type Data struct {
	Kind string // api.VolumeManaged, api.VolumeExternal or api.VolumeFolder
	// Name is the volume's name in the stack, or the folder's clean path. It may have placeholders for the task's slot
	// and node.
	Name     string
	OnRemove string   // api.OnRemoveKeep or api.OnRemoveDelete, as its volume declares; "" for a folder
	Formerly []string // Docker volumes that may have the data from before
	Writes   bool     // the task may write to it
	Shared   bool     // other tasks may write to it at the same time
	// Indirect is set for a folder that another service writes to, while the task mounts a path inside it or around it.
	Indirect bool
}

// DataOf returns the data that ties a task of a service to its node, sorted by name; sidecars have the mounts of their
// task. The task may be of an earlier release than the stack: a volume that the stack doesn't declare counts as a
// managed one. Tasks whose data has a name in common, with placeholders filled in, have to run on one node.
// folders is FoldersOf(stack).
func DataOf(stack *api.StackSpec, folders *Folders, service string, t *api.TaskSpec) []Data {
	var all []Data
	for _, m := range t.GetMounts() {
		name := SourceOf(stack, service, m)
		switch {
		case m.Type == api.MountVolume:
			// The stack declares the volume with all of its placeholders, some of which name has filled in.
			vol := DeclaredVolume(stack, m.Source)
			if !IsLocal(vol) {
				continue
			}
			d := Data{Kind: api.VolumeManaged, Name: name, OnRemove: vol.GetOnRemove()}
			d.Writes = !m.ReadOnly
			d.Shared = m.Shared
			if vol.GetExternal() {
				d.Kind = api.VolumeExternal
			} else if t.Runtime == api.RuntimeDocker {
				d.Formerly = vol.GetFormerly()
			}
			all = append(all, d)
		case isDataFolder(m):
			if !m.ReadOnly {
				all = append(all, Data{Kind: api.VolumeFolder, Name: name, Writes: true, Shared: m.Shared})
			}
			// Even a task that only reads /srv has to run where another service writes to /srv/uploads.
			all = append(all, folders.writtenByOthers(service, name)...)
		}
	}
	// A task may reach the same data through several mounts. The strongest use sorts first, and only that is kept.
	slices.SortStableFunc(all, func(a, b Data) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), b.strengthOfUse()-a.strengthOfUse())
	})
	return slices.CompactFunc(all, func(a, b Data) bool { return a.Name == b.Name })
}

// NameFor returns the name of the data for one task.
func (d Data) NameFor(names api.TaskNames) string {
	if d.Kind == api.VolumeFolder {
		return path.Clean(names.Fill(d.Name))
	}
	return names.Fill(d.Name)
}

// NameInSlot returns the name of the data for the slot with a key. Only placeholders for the node are left in it. If
// that slot's volume was renamed, the result is the name under which its data is stored.
func (d Data) NameInSlot(key string) string {
	return api.SettleRenamed(strings.ReplaceAll(d.Name, api.TaskPlaceholder("slot"), key))
}

// strengthOfUse ranks the ways to use data, from mounting a path near it up to being its only writer.
func (d Data) strengthOfUse() int {
	switch {
	case d.Indirect:
		return 0
	case !d.Writes:
		return 1
	case d.Shared:
		return 2
	}
	return 3
}

// SourceOf returns the source of a mount, with the placeholders filled in that all tasks of a service share. A volume's
// name with placeholders may carry a list of renames, such as data-1=data. Once no placeholder is left,
// api.SettleRenamed applies that list and removes it.
func SourceOf(stack *api.StackSpec, service string, m *api.Mount) string {
	name := m.Source
	if api.PerTask(name) {
		name = strings.ReplaceAll(name, api.TaskPlaceholder("service"), service)
		name = strings.ReplaceAll(name, api.TaskPlaceholder("stack"), stack.GetName())
	}
	if m.Type == api.MountBind {
		return path.Clean(name)
	}
	return api.SettleRenamed(name)
}

// DeclaredVolume returns a volume of a stack by its name, or nil.
func DeclaredVolume(stack *api.StackSpec, name string) *api.VolumeSpec {
	return Find(stack.GetVolumes(), name)
}

// Inside reports whether a clean path is below another one. It is always false if outer is "/".
func Inside(path, outer string) bool { return strings.HasPrefix(path, outer+"/") }

// Overlap reports whether two clean paths are the same, or one is below the other.
func Overlap(a, b string) bool { return a == b || Inside(a, b) || Inside(b, a) }

// Shown returns a text with its placeholders spelled out for people, as in "data-{slot}".
func Shown(text string) string {
	return api.TaskNames{
		Slot: "{slot}", Node: "{node}", ID: "{id}", Service: "{service}", Stack: "{stack}",
		Label: func(name string) string { return "{" + name + "}" },
	}.Fill(text)
}
