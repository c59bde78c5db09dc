package rename

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Resolve carries out the renamed_from of a valid stack, and replaces the aliases in it with stored names. A stack that
// it has resolved stays as it is. It refuses a stack in which two volumes would get the same data.
func (n *Names) Resolve(stack *api.StackSpec) error {
	for _, vol := range stack.Volumes {
		if vol.RenamedFrom == "" {
			continue
		}
		if err := n.follow(stack, vol); err != nil {
			text := fmt.Sprintf("cannot rename volume %q: %v", vol.RenamedFrom, err)
			return spec.Problem{Origin: vol.Origin, Text: text}
		}
		vol.RenamedFrom = ""
	}
	if len(n.row.Aliases) == 0 {
		return nil
	}
	for _, svc := range stack.Services {
		for _, m := range svc.Task.GetMounts() {
			if err := n.linkSlots(svc, m.Source); err != nil {
				return spec.Problem{Origin: m.Origin, Text: err.Error()}
			}
		}
	}
	if err := n.checkDistinct(stack); err != nil {
		return err
	}
	stored, volumes := map[string]string{}, map[string]*api.VolumeSpec{}
	for _, vol := range stack.Volumes {
		name := n.resolved(stack, vol)
		isMounted := func(svc *api.ServiceSpec) bool { return spec.Mounts(svc.Task, vol.Name) }
		// What a stack runs after a release that has failed may still declare the other name.
		if stored[vol.Name] = name; volumes[name] == nil || slices.ContainsFunc(stack.Services, isMounted) {
			volumes[name], n.declared[name] = vol, vol.Name
		}
		vol.Name = name
	}
	stack.Volumes = slices.Collect(maps.Values(volumes))
	for _, svc := range stack.Services {
		replaceNames(svc, stored)
	}
	spec.Normalize(stack)
	return nil
}

// resolved returns the name that a volume has in a release.
func (n *Names) resolved(stack *api.StackSpec, vol *api.VolumeSpec) string {
	if vol.External {
		return vol.Name
	}
	if !api.PerTask(vol.Name) {
		return n.row.Stored(vol.Name)
	}
	name, before := api.SplitRenamed(vol.Name)
	name, renamed := n.row.Stored(name), map[string]string{}
	for alias, stored := range n.row.Aliases {
		isMeant := func(svc *api.ServiceSpec) bool {
			return spec.Mounts(svc.Task, vol.Name) && yields(stack.Name, svc, name, alias)
		}
		if spec.MayName(name, alias) && (before[alias] != "" || slices.ContainsFunc(stack.Services, isMeant)) {
			renamed[alias] = stored
		}
	}
	return api.JoinRenamed(name, renamed)
}

// checkDistinct refuses a stack that mounts a volume under two of its names, and warns about a previous name.
func (n *Names) checkDistinct(stack *api.StackSpec) error {
	seen := map[string]string{} // by stored name
	for _, name := range append(slices.Sorted(maps.Keys(n.row.Newest)), slices.Sorted(maps.Keys(n.row.Aliases))...) {
		stored := n.row.Stored(name)
		i := slices.IndexFunc(stack.Volumes, func(vol *api.VolumeSpec) bool {
			return (!vol.External || name == stored) && mounts(stack, vol.Name, name)
		})
		if i < 0 {
			continue
		}
		if seen[stored] != "" {
			return spec.Problem{Origin: stack.Volumes[i].Origin, Text: fmt.Sprintf("the stack mounts both %q and %q, "+
				"which a rename makes the same volume: deploy a playbook that has only one of these names. A renamed "+
				"volume keeps its previous names, so that rollbacks find its data", seen[stored], name)}
		}
		if seen[stored] = name; name != n.row.Present(stored) && !stack.Volumes[i].External {
			n.Warnings = append(n.Warnings, fmt.Sprintf("Volume %q was renamed to %q. Both names mean the same data.",
				name, n.row.Present(stored)))
		}
	}
	return nil
}

// replaceNames makes a service refer to volumes by their stored names.
func replaceNames(svc *api.ServiceSpec, stored map[string]string) {
	for _, m := range svc.Task.GetMounts() {
		name := stored[m.Source]
		if m.Type != api.MountVolume || name == "" || name == m.Source {
			continue
		}
		if svc.Task.Runtime == api.RuntimeProcess {
			m.Alias = cmp.Or(m.Alias, m.Source)
		}
		m.Source = name
	}
	for i, name := range svc.GetUpdate().GetSnapshot() {
		svc.Update.Snapshot[i] = cmp.Or(stored[name], name)
	}
}
