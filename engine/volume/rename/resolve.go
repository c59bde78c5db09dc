package rename

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// A volume stays stored under its first name, and its other names are aliases. For example, a playbook declares
// volume("pg", renamed_from = "db"). Resolve records pg as an alias of db, and rewrites the stack to declare and mount
// db. The rest of the engine then sees the same volume as before.
//
// The order matters. All aliases are added first, from renamed_from (declared.go) and for single slots (slots.go).
// mountedNames needs those, but also the names as the playbook has them, so the names are replaced last.

// Resolve carries out the renamed_from of a valid stack, and replaces the aliases in it with stored names. A stack that
// it has resolved stays as it is. It refuses a stack in which two volumes would get the same data.
func (n *Names) Resolve(stack *api.StackSpec) error {
	for _, vol := range stack.Volumes {
		if vol.RenamedFrom == "" {
			continue
		}
		if err := n.applyRenamedFrom(stack, vol); err != nil {
			text := fmt.Sprintf("cannot rename volume %q: %v", vol.RenamedFrom, err)
			return spec.Problem{Origin: vol.Origin, Text: text}
		}
		vol.RenamedFrom = "" // the aliases record the rename from now on
	}
	if len(n.table.Aliases) == 0 {
		return nil
	}
	for _, svc := range stack.Services {
		for _, m := range svc.Task.GetMounts() {
			// After a rename from old-{slot} to new-{slot}, this makes new-1 an alias of old-1, and so on.
			if err := n.addSlotAliases(svc, m.Source); err != nil {
				return spec.Problem{Origin: m.Origin, Text: err.Error()}
			}
		}
	}
	if err := n.checkDistinct(n.mountedNames(stack)); err != nil {
		return err
	}
	stored := n.resolveVolumes(stack)
	for _, svc := range stack.Services {
		replaceNames(svc, stored)
	}
	for _, vol := range stack.Volumes {
		if h := vol.History; h != nil {
			h.Of = cmp.Or(stored[h.Of], h.Of)
		}
	}
	spec.Normalize(stack)
	return nil
}

// resolveVolumes gives the volumes of a stack their stored names, and returns these by the declared names.
func (n *Names) resolveVolumes(stack *api.StackSpec) map[string]string {
	stored := map[string]string{}
	volumes := map[string]*api.VolumeSpec{} // by stored name
	for _, vol := range stack.Volumes {
		declared := vol.Name
		vol.Name = n.storedName(stack, vol)
		stored[declared] = vol.Name

		// What a stack runs after a failed release may declare a volume under two names. The mounted one counts.
		mountsIt := func(svc *api.ServiceSpec) bool { return spec.Mounts(svc.Task, declared) }
		if volumes[vol.Name] == nil || slices.ContainsFunc(stack.Services, mountsIt) {
			volumes[vol.Name] = vol
			n.declared[vol.Name] = declared // for Names.Declared
		}
	}
	stack.Volumes = slices.Collect(maps.Values(volumes)) // Resolve sorts them with spec.Normalize
	return stored
}

// storedName returns the name that a volume has in a release. A per-slot name gets a list of exceptions: its
// expansions that are aliases. After a rename from data to data-{slot}, that is data-1=data.
func (n *Names) storedName(stack *api.StackSpec, vol *api.VolumeSpec) string {
	if vol.External {
		return vol.Name
	}
	if !api.PerTask(vol.Name) {
		return n.table.Stored(vol.Name)
	}
	declared, oldExceptions := api.SplitRenamed(vol.Name) // it has some if the stack was resolved before
	template := n.table.Stored(declared)
	exceptions := map[string]string{}
	for alias, stored := range n.table.Aliases {
		if !spec.MayName(template, alias) {
			continue
		}
		usesAlias := func(svc *api.ServiceSpec) bool {
			return spec.Mounts(svc.Task, vol.Name) && expandsTo(stack.Name, svc, template, alias)
		}
		// An alias is listed if some slot would mount it, or if it was listed before, so that a second Resolve changes
		// nothing.
		if oldExceptions[alias] != "" || slices.ContainsFunc(stack.Services, usesAlias) {
			exceptions[alias] = stored
		}
	}
	return api.JoinRenamed(template, exceptions)
}

// mountedName is a name of a renamed volume, with the declaration by which a stack mounts it.
type mountedName struct {
	name   string
	volume *api.VolumeSpec
}

// mountedNames returns the names of renamed volumes that a stack mounts: stored names first, then aliases.
func (n *Names) mountedNames(stack *api.StackSpec) (mounted []mountedName) {
	storedNames := slices.Sorted(maps.Keys(n.table.Newest))
	aliases := slices.Sorted(maps.Keys(n.table.Aliases))
	for _, name := range slices.Concat(storedNames, aliases) {
		if vol := n.mountedVolume(stack, name); vol != nil {
			mounted = append(mounted, mountedName{name, vol})
		}
	}
	return mounted
}

// checkDistinct refuses a stack that mounts a volume under two of its names.
func (n *Names) checkDistinct(mounted []mountedName) error {
	mountedAs := map[string]string{} // by stored name
	for _, m := range mounted {
		stored := n.table.Stored(m.name)
		if other := mountedAs[stored]; other != "" {
			return spec.Problem{Origin: m.volume.Origin, Text: fmt.Sprintf("the stack mounts both %q and %q, "+
				"which a rename makes the same volume: deploy a playbook that has only one of these names. A renamed "+
				"volume keeps its previous names, so that rollbacks find its data", other, m.name)}
		}
		mountedAs[stored] = m.name
	}
	return nil
}

// mountedVolume returns the declaration by which a stack mounts a stored name or an alias, or nil.
func (n *Names) mountedVolume(stack *api.StackSpec, name string) *api.VolumeSpec {
	isAlias := n.table.Stored(name) != name
	for _, vol := range stack.Volumes {
		// An external volume keeps its name. Named like an alias, it stays apart from the renamed volume. With the
		// stored name, it would collide with that volume once the aliases are replaced, so it counts.
		if vol.External && isAlias {
			continue
		}
		if mountsAs(stack, vol.Name, name) {
			return vol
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
		// A process finds its volume through a variable, which has to keep the declared name.
		if svc.Task.Runtime == api.RuntimeProcess && m.Alias == "" {
			m.Alias = m.Source
		}
		m.Source = name
	}
	for i, name := range svc.GetUpdate().GetSnapshot() {
		svc.Update.Snapshot[i] = cmp.Or(stored[name], name)
	}
}
