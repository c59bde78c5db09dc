package rename

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Names are the names of a stack's volumes, as its next release leaves them. They are not safe for concurrent use.
type Names struct {
	Renames []*api.Change // for the plan

	view     state.View
	table    *api.VolumeNames  // a copy; the package comment has an example
	declared map[string]string // the names that Resolve has replaced, by their replacements; see changes.go
}

// Of returns the names that a stack has now. It frees the names of volumes of which nothing is left.
func Of(v state.View, stack string) *Names {
	old := v.VolumeNames(stack)
	n := &Names{
		view: v, declared: map[string]string{},
		table: &api.VolumeNames{Stack: stack, Aliases: map[string]string{}, Newest: map[string]string{}},
	}
	var remaining []string
	for alias, stored := range old.GetAliases() {
		if n.isAnythingLeftOf(stored) {
			n.table.Aliases[alias] = stored
			n.table.Newest[stored] = old.Present(stored)
			remaining = append(remaining, alias)
		}
	}
	// A per-slot alias has no data of its own. It stays for as long as the alias of any of its slots does.
	for alias, stored := range old.GetAliases() {
		isOfSlot := func(name string) bool { return spec.MayName(alias, name) }
		if api.PerTask(alias) && slices.ContainsFunc(remaining, isOfSlot) {
			n.table.Aliases[alias] = stored
			n.table.Newest[stored] = old.Present(stored)
		}
	}
	return n
}

// Row returns the value of PutRelease.volume_names.
func (n *Names) Row() *api.VolumeNames {
	if n == nil {
		return nil
	}
	if len(n.table.Aliases) == 0 && n.view.VolumeNames(n.table.Stack) == nil {
		return nil // there are no aliases to store, and none to clear
	}
	return n.table
}

func (n *Names) id(name string) string { return api.VolumeID(n.table.Stack, name) }

// isSameVolume reports whether two names lead to the same data.
func (n *Names) isSameVolume(a, b string) bool { return n.table.Stored(a) == n.table.Stored(b) }

// wasRenamed reports whether the volume that is stored under a name has or had another one.
func (n *Names) wasRenamed(stored string) bool { return n.table.Newest[stored] != "" }

// setPresent gives the volume that is stored under a name a new one, which may be the stored name again.
func (n *Names) setPresent(stored, name string) {
	n.table.Newest[stored] = name
	if name != stored {
		n.table.Aliases[name] = stored
	}
}

// liveCopies returns the rows outside the trash that are stored under a name.
func (n *Names) liveCopies(stored string) []*api.Volume {
	return slices.DeleteFunc(n.view.Copies(n.id(stored)), (*api.Volume).InTrash)
}

// isMounted reports whether a service mounts the volume that is stored under a name, or may again after an automatic
// rollback.
func (n *Names) isMounted(stored string) bool {
	for _, svc := range n.view.Mounters(&api.Volume{Id: n.id(stored)}) {
		for _, m := range svc.Task.Mounts {
			if m.Type == api.MountVolume && expandsTo(n.table.Stack, svc, m.Source, stored) {
				return true
			}
		}
	}
	return false
}

// isAnythingLeftOf reports whether anything is left of the volume that is stored under a name.
func (n *Names) isAnythingLeftOf(stored string) bool {
	id := n.id(stored)
	return len(n.view.Copies(id)) > 0 || len(n.view.BackupsOf(id)) > 0 || n.isMounted(stored)
}

// allNames returns the aliases without placeholders, and the names of all volumes that have rows or backups.
func (n *Names) allNames() []string {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(n.table.Aliases)), api.PerTask)
	for _, row := range n.view.VolumesOf(n.table.Stack) {
		names = append(names, row.Name())
	}
	prefix := n.id("")
	for _, id := range n.view.BackupSubjects(prefix) {
		names = append(names, strings.TrimPrefix(id, prefix))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Displaced describes the other volume that is already stored under the name to, which a rename would hide. It returns
// that volume's rows, and whether a service mounts it. Rows in the trash count until they are purged, because an
// undelete and a rollback would no longer bring their data back. to isn't resolved as an alias, because checkRename
// refuses another volume's alias.
func (n *Names) Displaced(from, to string) (rows []*api.Volume, isMounted bool) {
	if n.isSameVolume(from, to) {
		return nil, false
	}
	// An unowned copy in the trash is one that an operator has declined to adopt.
	isGivenUp := func(row *api.Volume) bool { return row.Trash.GetPurge() || (row.InTrash() && row.Unowned) }
	return slices.DeleteFunc(n.view.Copies(n.id(to)), isGivenUp), n.isMounted(to)
}

// TrashAdvice says how to free a name that only copies in the trash have, or else returns "". replace is the
// instruction for taking the name anyway.
func (n *Names) TrashAdvice(from, to, replace string) string {
	if len(n.liveCopies(to)) > 0 || n.isMounted(to) {
		return ""
	}
	return fmt.Sprintf("a volume in the trash still has the name %q, and a rollback to a release that mounted it "+
		"would get the data of %q instead. Choose another name, have an admin delete that volume with "+
		"`orch volume purge %s`, or %s", to, from, n.id(to), replace)
}

// Rename gives a volume another name, unless that is its name already. The caller has to deal with what is Displaced.
func (n *Names) Rename(from, to, origin string) error {
	if err := n.checkRename(from, to); err != nil {
		return err
	}
	stored := n.table.Stored(from)
	previous := n.table.Present(stored)
	if previous == to {
		return nil
	}
	n.setPresent(stored, to)
	n.Renames = append(n.Renames, &api.Change{
		Action: api.ChangeUpdate, Kind: "volume", Name: to, Effect: api.EffectRename, Origin: origin,
		Fields: []*api.FieldChange{{Path: "name", Old: `"` + previous + `"`, New: `"` + to + `"`, Origin: origin}},
	})
	return nil
}

// checkRename returns why a volume can't get a name, even if that may displace another volume, or nil.
func (n *Names) checkRename(from, to string) error {
	stored := n.table.Stored(from)
	other := n.table.Stored(to) // the volume that the new name means now
	isUnmanaged := func(row *api.Volume) bool { return row.Kind != api.VolumeManaged }
	inForce := n.view.ReleaseInForce(n.table.Stack).GetSpec()
	for _, name := range []string{stored, other} {
		if slices.ContainsFunc(n.liveCopies(name), isUnmanaged) || spec.DeclaredVolume(inForce, name).GetExternal() {
			return fmt.Errorf("%q is a folder or an external volume, and orch never changes their names", n.id(name))
		}
	}
	switch {
	case !n.view.Cluster().GetVolumesRecorded():
		return fmt.Errorf("the cluster doesn't record its volumes yet: `orch upgrade` upgrades its engines")
	case !n.isAnythingLeftOf(stored):
		return fmt.Errorf("there is no volume %q; `orch volume ls` lists them", n.id(from))
	case stored != from && len(n.liveCopies(from)) > 0:
		// from is ambiguous. For example, a was renamed to b with --replace, which put the old b into the trash. If
		// that copy is live again, b is both an alias of a and the stored name of the old volume.
		return fmt.Errorf("%q is both a name of volume %q and the volume that it has replaced: export the latter "+
			"if you need it, and run `orch volume rm %[1]s`", n.id(from), n.id(stored))
	case other != stored && n.wasRenamed(other):
		return fmt.Errorf("the name %q belongs to the renamed volume %q for as long as that has data or backups: "+
			"choose another one", to, n.id(n.table.Present(other)))
	}
	return spec.CheckVolumeName(to)
}
