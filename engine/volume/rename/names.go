// Package rename gives volumes new names without touching their data. A volume is stored under its first name for good:
// in its rows, on disks, in backups and in releases. Its other names are aliases, which Resolve replaces in each new
// release. The package is pure.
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
	Renames  []*api.Change // for the plan
	Warnings []string

	view     state.View
	row      *api.VolumeNames
	declared map[string]string // the names that Resolve has replaced, by their replacements
}

// Of returns the names that a stack has now. It frees the names of volumes of which nothing is left.
func Of(v state.View, stack string) *Names {
	old := v.VolumeNames(stack)
	n := &Names{
		view: v, declared: map[string]string{},
		row: &api.VolumeNames{Stack: stack, Aliases: map[string]string{}, Newest: map[string]string{}},
	}
	for alias, stored := range old.GetAliases() {
		if n.isKnown(stored) {
			n.row.Aliases[alias], n.row.Newest[stored] = stored, old.Present(stored)
		}
	}
	kept := slices.Collect(maps.Keys(n.row.Aliases))
	for alias, stored := range old.GetAliases() { // a per-slot name stays for as long as any slot's name does
		if api.PerTask(alias) && slices.ContainsFunc(kept, func(s string) bool { return spec.MayName(alias, s) }) {
			n.row.Aliases[alias], n.row.Newest[stored] = stored, old.Present(stored)
		}
	}
	return n
}

// Row returns the value of PutRelease.volume_names.
func (n *Names) Row() *api.VolumeNames {
	if n == nil || len(n.row.Aliases) == 0 && n.view.VolumeNames(n.row.Stack) == nil {
		return nil
	}
	return n.row
}

func (n *Names) id(name string) string { return api.VolumeID(n.row.Stack, name) }

// live returns the rows outside the trash that are stored under a name.
func (n *Names) live(stored string) []*api.Volume {
	return slices.DeleteFunc(n.view.Copies(n.id(stored)), (*api.Volume).InTrash)
}

// isMounted reports whether a service has the volume that is stored under a name, or may get it back by itself.
func (n *Names) isMounted(stored string) bool {
	return slices.ContainsFunc(n.view.Mounters(&api.Volume{Id: n.id(stored)}), func(svc *api.ServiceSpec) bool {
		return slices.ContainsFunc(svc.Task.Mounts, func(m *api.Mount) bool {
			return m.Type == api.MountVolume && yields(n.row.Stack, svc, m.Source, stored)
		})
	})
}

func (n *Names) isKnown(stored string) bool {
	return len(n.view.Copies(n.id(stored)))+len(n.view.BackupsOf(n.id(stored))) > 0 || n.isMounted(stored)
}

// all returns the aliases, and the names of all volumes that have rows or backups.
func (n *Names) all() []string {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(n.row.Aliases)), api.PerTask)
	for _, row := range n.view.VolumesOf(n.row.Stack) {
		names = append(names, row.Name())
	}
	for _, id := range n.view.BackupSubjects(n.id("")) {
		names = append(names, strings.TrimPrefix(id, n.id("")))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Displaced returns the copies that a rename would take the name from, and whether a service mounts that volume. Those
// in the trash count until they are purged, because an undelete and a rollback would no longer bring their data back.
func (n *Names) Displaced(from, to string) (rows []*api.Volume, isMounted bool) {
	if n.row.Stored(from) == n.row.Stored(to) {
		return nil, false
	}
	isGivenUp := func(row *api.Volume) bool { return row.Trash.GetPurge() || row.InTrash() && row.Unowned }
	return slices.DeleteFunc(n.view.Copies(n.id(to)), isGivenUp), n.isMounted(to)
}

// TrashAdvice says how to free a name that only copies in the trash have, or else returns "". replace is the
// instruction for taking the name anyway.
func (n *Names) TrashAdvice(from, to, replace string) string {
	if len(n.live(to)) > 0 || n.isMounted(to) {
		return ""
	}
	return fmt.Sprintf("a volume in the trash still has the name %q, and a rollback to a release that mounted it "+
		"would get the data of %q instead. Choose another name, have an admin delete that volume with "+
		"`orch volume purge %s`, or %s", to, from, n.id(to), replace)
}

// Rename gives a volume another name, unless that is its name already. The caller has to deal with what is Displaced.
func (n *Names) Rename(from, to, origin string) error {
	stored := n.row.Stored(from)
	if err := n.check(from, to); err != nil || n.row.Present(stored) == to {
		return err
	}
	was := n.row.Present(stored)
	if n.row.Newest[stored] = to; to != stored {
		n.row.Aliases[to] = stored
	}
	n.Renames = append(n.Renames, &api.Change{
		Action: api.ChangeUpdate, Kind: "volume", Name: to, Effect: api.EffectRename, Origin: origin,
		Fields: []*api.FieldChange{{Path: "name", Old: `"` + was + `"`, New: `"` + to + `"`, Origin: origin}},
	})
	return nil
}

func (n *Names) check(from, to string) error {
	stored, other := n.row.Stored(from), n.row.Stored(to)
	isForeign := func(row *api.Volume) bool { return row.Kind != api.VolumeManaged }
	inForce := n.view.ReleaseInForce(n.row.Stack).GetSpec()
	for _, name := range []string{stored, other} {
		if slices.ContainsFunc(n.live(name), isForeign) || spec.DeclaredVolume(inForce, name).GetExternal() {
			return fmt.Errorf("%q is a folder or an external volume, and orch never changes their names", n.id(name))
		}
	}
	switch {
	case !n.view.Cluster().GetVolumesRecorded():
		return fmt.Errorf("the cluster doesn't record its volumes yet: `orch upgrade` upgrades its engines")
	case !n.isKnown(stored):
		return fmt.Errorf("there is no volume %q; `orch volume ls` lists them", n.id(from))
	case stored != from && len(n.live(from)) > 0:
		return fmt.Errorf("%q is both a name of volume %q and the volume that it has replaced: export the latter "+
			"if you need it, and run `orch volume rm %[1]s`", n.id(from), n.id(stored))
	case other != stored && n.row.Newest[other] != "":
		return fmt.Errorf("the name %q belongs to the renamed volume %q for as long as that has data or backups: "+
			"choose another one", to, n.id(n.row.Present(other)))
	}
	return spec.CheckVolumeName(to)
}
