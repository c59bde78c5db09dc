package spec

import (
	"slices"

	"orch/engine/api"
)

// Needs returns the services without which a service's tasks can't start for the first time: its dependencies, and the
// one that it runs near.
func Needs(s *api.ServiceSpec) []string {
	var all []string
	for _, d := range s.GetDependsOn() {
		all = append(all, d.Service)
	}
	if near := s.GetPlacement().GetNear(); near != "" {
		all = append(all, near)
	}
	return all
}

// checkNear checks whether a service can run near the one that its placement names.
func (v *validator) checkNear(s *api.ServiceSpec) {
	name := s.GetPlacement().GetNear()
	if name == "" {
		return
	}
	refuse := func(format string, args ...any) {
		v.problem(s.Origin, "service %q can't run near %q"+format, append([]any{s.Name, name}, args...)...)
	}
	// Only volumes are a reason to refuse, because earlier versions of orch accepted near with a host's folder. If the
	// anchor moves away from such a folder, the task stays with its data, and its wait says so.
	volumes := slices.DeleteFunc(v.dataOf(s), func(d Data) bool { return d.Kind == api.VolumeFolder })
	switch anchor, ok := v.services[name]; {
	case !ok:
		refuse(", which is not in the stack: put it into services")
	case anchor == s:
		refuse(", which is itself")
	case anchor.Mode == api.ModeJob:
		refuse(", which is a job: its tasks end")
	case anchor.Mode == api.ModeGlobal:
		refuse(", which runs on every node that meets its constraints: leave out near, and use the same constraints")
	case len(s.Placement.Spread) > 0:
		refuse(" and spread over nodes by itself: leave out spread or near")
	case s.Mode != api.ModeGlobal && len(volumes) > 0 && v.mayMove(anchor):
		// A global service is exempt, because it has its own copy on whichever node it runs.
		refuse(": its volume %q stays on one node, while tasks of %q may move: mount a volume in %q, too, "+
			"or leave out near", volumes[0].Name, name, name)
	}
}

// mayMove reports whether a service has neither a volume nor a folder that could keep its tasks on their nodes.
func (v *validator) mayMove(s *api.ServiceSpec) bool {
	// Any volume counts, even one that dataOf leaves out because it isn't local. Up to command set 10, every volume
	// bound its slot to a node.
	return FirstVolume(s.Task) == nil && len(v.dataOf(s)) == 0
}
