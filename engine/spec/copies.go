package spec

import (
	"cmp"

	"orch/engine/api"
)

// CopiesOf returns how many copies a stack has chosen for the source of a service's mount, or "". The choice is no part
// of the task, so stating it replaces none. With "one", all tasks run on the node of a single copy. With "per_node",
// each node has its own.
func CopiesOf(stack *api.StackSpec, svc *api.ServiceSpec, m *api.Mount) string {
	if m.Type == api.MountVolume {
		return DeclaredVolume(stack, m.Source).GetCopies()
	}
	return svc.FolderCopies[m.Target]
}

// SetFolderCopies records the choice for a folder that a service binds.
func SetFolderCopies(svc *api.ServiceSpec, m *api.Mount, copies string) {
	if svc.FolderCopies == nil {
		svc.FolderCopies = map[string]string{}
	}
	svc.FolderCopies[m.Target] = copies
}

// hasChosenCopies reports whether the stack has chosen the copies of some data.
func (v *validator) hasChosenCopies(d Data) bool {
	for _, svc := range v.spec.Services {
		for _, m := range svc.Task.GetMounts() {
			if CopiesOf(v.spec, svc, m) != "" && SourceOf(v.spec, svc.Name, m) == d.Name {
				return true
			}
		}
	}
	return false
}

// checkCopies checks the choices between one copy and a copy for each node.
func (v *validator) checkCopies() {
	chosen := map[string]string{} // by source
	for _, svc := range v.spec.Services {
		for _, m := range svc.Task.GetMounts() {
			copies := CopiesOf(v.spec, svc, m)
			source := SourceOf(v.spec, svc.Name, m)
			if copies == "" {
				continue
			}
			kind := "folder"
			origin := cmp.Or(m.Origin, svc.Origin)
			isPinned := isDataFolder(m)
			if m.Type == api.MountVolume {
				kind = "volume"
				isPinned = IsLocal(DeclaredVolume(v.spec, m.Source))
			}
			v.oneOf(origin, kind, source, "copies", copies, api.CopiesOne, api.CopiesPerNode)
			switch other := chosen[source]; {
			case !isPinned:
				v.problem(origin, "%s %q doesn't pin its tasks to a node, so copies has no effect: leave it out",
					kind, source)
			case other != "" && other != copies:
				v.problem(origin, "%s %q has copies = %q here and %q in another mount: use the same value in both",
					kind, source, copies, other)
			case copies == api.CopiesOne && api.PerNode(source):
				v.problem(origin, `the name of %s %q depends on the node, so it can't have copies = "one": `+
					"change the name, or leave out copies", kind, source)
			case copies == api.CopiesOne && svc.Mode == api.ModeGlobal && svc.Placement.GetNear() == "":
				v.problem(origin, `%s %q has copies = "one", but the global service %q would have a copy on each `+
					"node: give the service replicas instead, or leave out copies", kind, source, svc.Name)
			}
			chosen[source] = copies
		}
	}
}
