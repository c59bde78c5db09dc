package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// nowhere is the path that a process gets for a volume that isn't mounted. Without any, "$ORCH_MOUNT_DATA/file" would
// be in the root folder of the host.
const nowhere = "/dev/null/not-mounted"

// addMounts gives a placed console the declared mounts that are safe, and returns a note about each of the others.
func addMounts(v state.View, c *api.StartConsole, declared *api.TaskSpec) (notes []string) {
	svc := v.Service(c.ServiceId)
	stack := v.Declaring(svc, declared)
	folders, isProcess := spec.FoldersOf(stack), declared.Runtime == api.RuntimeProcess
	names := state.NamesOf(v, &api.Task{Id: "TASK", ServiceId: svc.Id, SlotId: c.SlotId, NodeId: c.NodeId})
	c.Generations = map[string]uint64{}
	for _, m := range declared.Mounts {
		data := spec.DataOf(stack, folders, svc.Name, &api.TaskSpec{Mounts: []*api.Mount{m}})
		generations, why := findData(v, c, names, data)
		isElsewhere, isSecond := m.Type == api.MountVolume && len(data) == 0, isSecondWriter(v, svc.Stack, m)
		const oneWriter = "a console only writes to shared ones"
		switch {
		case why != "":
		case strings.Contains(m.Source, api.TaskPlaceholder("id")):
			why = "each task has its own"
		case isElsewhere && !isProvided(v, c, spec.DeclaredVolume(stack, m.Source)):
			why = "node " + names.Node + " may have no copy of it"
		// A process reaches its volumes by their paths on the host, and a driver may detach a disk from its writer.
		case isSecond && (isProcess || isElsewhere):
			why = oneWriter
		}
		what := fmt.Sprintf("%s %q at %s", m.Type, names.Fill(m.Source), m.Target)
		if why != "" {
			notes = append(notes, what+" is not mounted: "+why)
			if isProcess && m.Type == api.MountVolume {
				variable := "ORCH_MOUNT_" + api.EnvName(names.Fill(cmp.Or(m.Alias, m.Source)))
				proto.Merge(c.Task, &api.TaskSpec{Env: map[string]string{variable: nowhere}})
			}
			continue
		}
		if m = proto.CloneOf(m); isSecond {
			m.ReadOnly, notes = true, append(notes, what+" is read-only: "+oneWriter)
		}
		c.Task.Mounts = append(c.Task.Mounts, m)
		maps.Copy(c.Generations, generations)
	}
	return notes
}

// findData returns the generations of some data on the node of a console, or why it can't have that data.
func findData(
	v state.View, c *api.StartConsole, names api.TaskNames, data []spec.Data,
) (generations map[string]uint64, why string) {
	generations = map[string]uint64{}
	isOfSlot := func(row *api.Volume) bool { return !row.InTrash() && slices.Contains(row.Slots, c.SlotId) }
	for _, d := range data {
		id := api.VolumeID(names.Stack, d.NameFor(names))
		switch row := v.CopyOn(id, c.NodeId); {
		case !row.GetExists(), !isOfSlot(row) && slices.ContainsFunc(v.Copies(id), isOfSlot):
			return nil, "node " + names.Node + " doesn't have its data"
		case row.Missing, row.Unowned, row.Outdated:
			return nil, "its data is unusable: see `orch volume ls`"
		case row.GetOperation().Halts(), d.Writes && d.Shared && needsRest(v, row):
			return nil, "it is being moved, copied or replaced"
		case row.Generation > 0:
			generations[id] = row.Generation
		}
	}
	return generations, ""
}

// isProvided reports whether a console can mount a volume that is tied to no node without creating an empty one.
func isProvided(v state.View, c *api.StartConsole, vol *api.VolumeSpec) bool {
	return vol.External || vol.Driver != "" && vol.Driver != "local" || len(vol.Options) > 0 ||
		slices.ContainsFunc(v.TasksOf(c.ServiceId), func(t *api.Task) bool {
			return t.NodeId == c.NodeId && t.SlotId == c.SlotId && t.Status.GetStartedAt() != nil
		})
}

// isSecondWriter reports whether a mount writes to something that a stack's task may need exclusively. That holds even
// while no such task runs, since one may start at any time.
func isSecondWriter(v state.View, stack string, m *api.Mount) bool {
	excludes := func(o *api.Mount) bool {
		return o.Type == m.Type && o.Source == m.Source && spec.Exclusive(&api.TaskSpec{Mounts: []*api.Mount{o}}) != ""
	}
	return excludes(m) || !m.ReadOnly && slices.ContainsFunc(v.PossibleSpecs(stack), func(s *api.ServiceSpec) bool {
		return slices.ContainsFunc(s.Task.GetMounts(), excludes)
	})
}

// needsRest reports whether a release may be waiting until nothing writes to a row: to take a snapshot of it, or to put
// one back.
func needsRest(v state.View, row *api.Volume) bool {
	r := v.Underway(row.Stack())
	return r != nil && slices.ContainsFunc(v.VolumeSnapshotsOf(row.Stack()), func(snap *api.Volume) bool {
		return snap.Id == row.Id && (state.IsIncomplete(snap) || state.TakesDataBack(r))
	})
}
