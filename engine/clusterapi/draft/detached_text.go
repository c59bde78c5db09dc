package draft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/rename"
	"orch/internal/bytesize"
	"orch/internal/prose"
)

// describe returns a detachment as clients get it.
func (c *mountCheck) describe(x detachment) *api.DetachedData {
	out := &api.DetachedData{
		Service: x.service.Name, Path: x.target, Replacement: c.names.Declared(x.instead.GetSource()),
		StartsEmpty: x.startsEmpty, Origin: cmp.Or(x.instead.GetOrigin(), x.service.Origin),
	}
	var copies []string
	for _, row := range x.rows {
		one, size := &api.DetachedCopy{Id: row.Id, Node: c.ledger.NodeName(row)}, ""
		if h := c.held(row); h != nil && h.Size != nil {
			one.Size, size = h.Size, bytesize.Format(*h.Size)+" "
		}
		out.Copies = append(out.Copies, one)
		name := describedName(c.view.VolumeNames(c.next.Name).Present(row.Name()))
		copies = append(copies, fmt.Sprintf("%s (%son %s)", name, size, one.Node))
	}
	change := "no longer has a mount at " + x.target
	switch {
	case x.isRemoved:
		change = "is removed"
	case x.isUnpinned:
		change = fmt.Sprintf("gets %s at %s, which no longer ties it to a node and may be empty on others",
			describedName(out.Replacement), x.target)
	case x.isNowFolder:
		change = "gets the files of a folder at " + x.target
	case x.instead == nil && hasFileAt(x.service.Task, x.target):
		change = "gets the deployed files at " + x.target
	case x.instead == nil:
	case x.instead.Type == api.MountTmpfs:
		change = "gets an empty tmpfs at " + x.target
	case !x.startsEmpty:
		change = fmt.Sprintf("gets %s at %s", describedName(out.Replacement), x.target)
	case c.isManaged(x.instead):
		name := out.Replacement
		if len(x.emptyKeys) == 1 {
			name = spec.Data{Name: name}.NameInSlot(x.emptyKeys[0])
		}
		change = fmt.Sprintf("gets the empty %s at %s", describedName(name), x.target)
	default:
		change = fmt.Sprintf("gets %s at %s, which may be empty", describedName(out.Replacement), x.target)
	}
	out.Text = fmt.Sprintf("%s %s; its data is kept in %s", x.subject(), change, prose.FirstFew(copies))
	if x.movedTo != "" {
		out.Text += ", and is mounted at " + x.movedTo
	}
	if x.startsEmpty {
		out.Advice = c.advice(x) + c.dumpAdvice(x)
	}
	return out
}

// subject returns the service, or its slots that start empty if others don't.
func (x detachment) subject() string {
	if !x.startsEmpty || len(x.emptyKeys) == 0 {
		return x.service.Name
	}
	var slots []string
	for _, key := range x.emptyKeys {
		slots = append(slots, x.service.Name+"."+key)
	}
	if len(slots) == 1 {
		return slots[0]
	}
	return "each of " + prose.FirstFew(slots)
}

// isManaged reports whether a mount of the release is a volume that orch creates empty.
func (c *mountCheck) isManaged(m *api.Mount) bool {
	vol := spec.DeclaredVolume(c.next, m.Source)
	return m.Type == api.MountVolume && !vol.GetExternal() && vol.GetOptions()["device"] == ""
}

// advice says how a service can keep using its data.
func (c *mountCheck) advice(x detachment) string {
	row := x.rows[0]
	export := fmt.Sprintf("`orch volume export %s FILE --node %s`", row.Id, c.ledger.NodeName(row))
	switch {
	case x.isUnpinned:
		return "Unless every node sees the same files there, save them with " + export +
			", unpack that on shared storage, and mount it under a new name."
	case x.isElsewhere:
		return fmt.Sprintf("To keep the data, let it run on %s, or save it with %s.", c.ledger.NodeName(row), export)
	case x.movedTo != "":
		return fmt.Sprintf("Make sure that its program looks for the data at %s, or keep the path.", x.movedTo)
	case x.isNowFolder:
		return "If it still needs the data, save it with " + export + ", and add its files to the folder."
	case x.instead == nil && c.isRollback:
		return "If it still needs the data, save it with " + export + ", or deploy the earlier version instead."
	case x.instead == nil || x.instead.Type == api.MountTmpfs:
		return "If it still needs the data, keep the mount."
	case !c.isManaged(x.instead):
		return "Unless the data is there already, copy it first: " + export + " saves it as an archive."
	}
	if ways := c.waysToRename(x); len(ways) > 0 {
		advice := "To keep the data, " + strings.Join(ways, ", or ") + "."
		if !api.PerTask(x.source) && len(c.keysToCompare(x.service, x.instead, nil)) > 1 {
			advice += " Only the first replica gets it."
		}
		return advice
	}
	key := slices.Concat(x.emptyKeys, c.keysOf(x.service), []string{"1"})[0]
	target := spec.Shown(spec.Data{Name: c.names.Declared(x.instead.Source)}.NameInSlot(key))
	load := "`orch volume import " + api.VolumeID(c.next.Name, target) + " FILE`"
	if len(x.emptyKeys) != 1 && len(c.keysToCompare(x.service, x.instead, nil)) > 1 {
		load += " and so on"
	}
	save := "it with " + export
	if len(x.rows) > 1 {
		save = "each copy, as with " + export
	}
	return "To carry the data over, save " + save + ", and run " + load + " after you deploy."
}

// waysToRename returns instructions, each of which gives the data the name of the new volume.
func (c *mountCheck) waysToRename(x detachment) (ways []string) {
	from, to := c.view.VolumeNames(c.next.Name).Present(x.rows[0].Name()), x.instead.Source
	if slices.ContainsFunc(x.rows, func(row *api.Volume) bool { return row.Id != x.rows[0].Id }) ||
		api.PerTask(x.source) && api.PerTask(to) {
		from, _ = api.SplitRenamed(x.source)
	}
	switch {
	case !rename.IsPossible(c.view, c.next, from, to):
		return nil
	case x.instead.FromImage && c.old == nil: // a removed stack's volumes can't be renamed
		return nil
	case x.instead.FromImage && api.PerTask(from):
		return []string{c.renameOfSlots(x, from)}
	case c.isRollback, x.instead.FromImage: // it has no declaration that can be edited
	case api.PerTask(from):
		ways = append(ways, "set the volume's renamed_from to its previous name")
	default:
		ways = append(ways,
			fmt.Sprintf("add renamed_from = %q to the volume (in Compose, x-orch-renamed-from: %[1]s)", from))
	}
	if c.old != nil && !api.PerTask(from) {
		ways = append(ways, fmt.Sprintf("run `orch volume rename %s %s` first",
			api.VolumeID(c.next.Name, from), api.TaskNames{Slot: "1"}.Fill(to)))
	}
	return ways
}

// renameOfSlots returns the command that renames the volume of each slot. from has the slot's placeholder.
func (c *mountCheck) renameOfSlots(x detachment, from string) string {
	slot := api.TaskNames{Slot: slices.Concat(x.emptyKeys, c.keysOf(x.service), []string{"1"})[0]}
	way := fmt.Sprintf("run `orch volume rename %s %s` first",
		api.VolumeID(c.next.Name, c.view.VolumeNames(c.next.Name).Present(slot.Fill(from))),
		slot.Fill(x.instead.Source))
	if len(x.rows) > 1 && len(x.emptyKeys) != 1 {
		way += ", and likewise for each other replica"
	}
	return way
}

// dumpAdvice says how a new volume gets the data from a dump before its service starts, if the old one has dumps.
func (c *mountCheck) dumpAdvice(x detachment) string {
	row := x.rows[0]
	if x.movedTo != "" || x.isUnpinned || x.isElsewhere ||
		spec.DeclaredVolume(c.old, row.Name()).GetBackup().GetConsistency() != api.ConsistencyDump {
		return ""
	}
	for _, m := range x.service.Task.GetMounts() {
		if c.isManaged(m) && !api.PerTask(m.Source) && spec.Overlap(m.Target, x.target) {
			return fmt.Sprintf(" To load a dump instead, as for a new major version, back it up, stop the stack, "+
				"deploy with --no-start, and run `orch volume restore %s --as %s`.",
				row.Id, api.VolumeID(c.next.Name, m.Source))
		}
	}
	return ""
}
