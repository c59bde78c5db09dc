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

// This file words a detachment (see detached.go), as in `db gets the empty volume "data2" at /var/lib/db; its data is
// kept in ...`, with advice on how to keep the data. In each switch, the first case that applies wins.
//
// Rows and specs have the stored name of a volume, which never changes. Messages show the declared name for what the
// playbook mounts, and the present name for existing data (see package rename). api.PerTask is true for a name with
// placeholders, such as data-{slot}.
//
// c.old is what the stack runs, or nil if it is new or was removed, and c.next is the draft. A loss has these fields:
//
//   - source and target are the old mount's volume and path, and rows are the copies with its data, at least one.
//   - instead is the new mount at that path, or nil. movedTo is another path at which the data is now mounted.
//   - With isUnpinned or isElsewhere, the volume stays the same, but tasks may or must run on other nodes.
//   - startsEmpty says that the service would miss the data, and emptyKeys names the affected slots unless all are.

// describe returns a detachment as clients get it.
func (c *mountCheck) describe(loss detachment) *api.DetachedData {
	out := &api.DetachedData{
		Service: loss.service.Name, Path: loss.target, Replacement: c.names.Declared(loss.instead.GetSource()),
		StartsEmpty: loss.startsEmpty, Origin: cmp.Or(loss.instead.GetOrigin(), loss.service.Origin),
	}
	var copies []string
	for _, row := range loss.rows {
		described := &api.DetachedCopy{Id: row.Id, Node: c.ledger.NodeName(row)}
		size := ""
		if report := c.held(row); report != nil && report.Size != nil {
			described.Size = report.Size
			size = bytesize.Format(*report.Size) + " "
		}
		out.Copies = append(out.Copies, described)
		name := describedName(c.view.VolumeNames(c.next.Name).Present(row.Name()))
		copies = append(copies, fmt.Sprintf("%s (%son %s)", name, size, described.Node))
	}
	change := c.describeChange(loss, out.Replacement)
	out.Text = fmt.Sprintf("%s %s; its data is kept in %s", loss.subject(), change, prose.FirstFew(copies))
	if loss.movedTo != "" {
		out.Text += ", and is mounted at " + loss.movedTo
	}
	if loss.startsEmpty {
		out.Advice = c.advice(loss) + c.dumpAdvice(loss)
	}
	return out
}

// describeChange says what happens to the service. replacement is the declared name of what it mounts instead.
func (c *mountCheck) describeChange(loss detachment, replacement string) string {
	switch {
	case loss.isRemoved:
		return "is removed"
	case loss.isUnpinned:
		return fmt.Sprintf("gets %s at %s, which no longer ties it to a node and may be empty on others",
			describedName(replacement), loss.target)
	case loss.isNowFolder:
		return "gets the files of a folder at " + loss.target
	case loss.instead == nil && hasFileAt(loss.service.Task, loss.target):
		return "gets the deployed files at " + loss.target
	case loss.instead == nil:
		return "no longer has a mount at " + loss.target
	case loss.instead.Type == api.MountTmpfs:
		return "gets an empty tmpfs at " + loss.target
	case !loss.startsEmpty:
		return fmt.Sprintf("gets %s at %s", describedName(replacement), loss.target)
	case c.isManaged(loss.instead):
		if len(loss.emptyKeys) == 1 {
			replacement = spec.Data{Name: replacement}.NameInSlot(loss.emptyKeys[0])
		}
		return fmt.Sprintf("gets the empty %s at %s", describedName(replacement), loss.target)
	}
	return fmt.Sprintf("gets %s at %s, which may be empty", describedName(replacement), loss.target)
}

// subject returns the service, or its slots that start empty if others don't.
func (loss detachment) subject() string {
	if !loss.startsEmpty || len(loss.emptyKeys) == 0 {
		return loss.service.Name
	}
	var slots []string
	for _, key := range loss.emptyKeys {
		slots = append(slots, loss.service.Name+"."+key)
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
func (c *mountCheck) advice(loss detachment) string {
	row := loss.rows[0]
	export := fmt.Sprintf("`orch volume export %s FILE --node %s`", row.Id, c.ledger.NodeName(row))
	switch {
	case loss.isUnpinned:
		return "Unless every node sees the same files there, save them with " + export +
			", unpack that on shared storage, and mount it under a new name."
	case loss.isElsewhere:
		return fmt.Sprintf("To keep the data, let it run on %s, or save it with %s.", c.ledger.NodeName(row), export)
	case loss.movedTo != "":
		return fmt.Sprintf("Make sure that its program looks for the data at %s, or keep the path.", loss.movedTo)
	case loss.isNowFolder:
		return "If it still needs the data, save it with " + export + ", and add its files to the folder."
	case loss.instead == nil && c.isRollback:
		return "If it still needs the data, save it with " + export + ", or deploy the earlier version instead."
	case loss.instead == nil || loss.instead.Type == api.MountTmpfs:
		return "If it still needs the data, keep the mount."
	case !c.isManaged(loss.instead):
		return "Unless the data is there already, copy it first: " + export + " saves it as an archive."
	}
	if ways := c.waysToRename(loss); len(ways) > 0 {
		advice := "To keep the data, " + strings.Join(ways, ", or ") + "."
		if !api.PerTask(loss.source) && c.getsSeveralVolumes(loss) {
			advice += " Only the first replica gets it."
		}
		return advice
	}
	return c.importAdvice(loss, export)
}

// getsSeveralVolumes reports whether the service has several slots, each with its own volume at the new mount.
func (c *mountCheck) getsSeveralVolumes(loss detachment) bool {
	// keysToCompare returns a single key unless the mount's source has the slot's placeholder.
	return len(c.keysToCompare(loss.service, loss.instead, nil)) > 1
}

// exampleKey returns the key of the slot that a command in the advice is written for.
func (c *mountCheck) exampleKey(loss detachment) string {
	if len(loss.emptyKeys) > 0 {
		return loss.emptyKeys[0]
	}
	if keys := c.keysOf(loss.service); len(keys) > 0 {
		return keys[0]
	}
	return firstSlot
}

// importAdvice says how to copy the data into the new volume. export is the command that saves its first copy.
func (c *mountCheck) importAdvice(loss detachment, export string) string {
	key := c.exampleKey(loss)
	target := spec.Shown(spec.Data{Name: c.names.Declared(loss.instead.Source)}.NameInSlot(key))
	load := "`orch volume import " + api.VolumeID(c.next.Name, target) + " FILE`"
	// An import is needed for each new volume that starts empty, and an export for each old copy.
	if len(loss.emptyKeys) != 1 && c.getsSeveralVolumes(loss) {
		load += " and so on"
	}
	save := "it with " + export
	if len(loss.rows) > 1 {
		save = "each copy, as with " + export
	}
	return "To carry the data over, save " + save + ", and run " + load + " after you deploy."
}

// waysToRename returns instructions, each of which gives the data the name of the new volume.
func (c *mountCheck) waysToRename(loss detachment) (ways []string) {
	from := c.view.VolumeNames(c.next.Name).Present(loss.rows[0].Name())
	to := loss.instead.Source
	hasSeveralNames := slices.ContainsFunc(loss.rows, func(row *api.Volume) bool { return row.Id != loss.rows[0].Id })
	staysPerTask := api.PerTask(loss.source) && api.PerTask(to)
	if hasSeveralNames || staysPerTask {
		from, _ = api.SplitRenamed(loss.source) // the name with its placeholders, which covers all slots
	}
	// orch itself declares the volume for an image's VOLUME (FromImage), so only the command can rename data to it.
	switch {
	case !rename.IsPossible(c.view, c.next, from, to):
		return nil
	case loss.instead.FromImage && c.old == nil: // a removed stack's volumes can't be renamed
		return nil
	case loss.instead.FromImage && api.PerTask(from):
		return []string{c.renameOfSlots(loss, from)}
	}
	// A rollback deploys a stored spec, and the volume for an image's VOLUME is declared by orch, not by the playbook.
	canEditDeclaration := !c.isRollback && !loss.instead.FromImage
	if canEditDeclaration && api.PerTask(from) {
		ways = append(ways, "set the volume's renamed_from to its previous name")
	} else if canEditDeclaration {
		ways = append(ways,
			fmt.Sprintf("add renamed_from = %q to the volume (in Compose, x-orch-renamed-from: %[1]s)", from))
	}
	// The command renames a single volume, and only in a deployed stack. If the new name is per slot, the first slot
	// gets the data, as it would with renamed_from.
	if c.old != nil && !api.PerTask(from) {
		ways = append(ways, fmt.Sprintf("run `orch volume rename %s %s` first",
			api.VolumeID(c.next.Name, from), api.TaskNames{Slot: firstSlot}.Fill(to)))
	}
	return ways
}

// renameOfSlots returns the command that renames the volume of each slot. from has the slot's placeholder.
func (c *mountCheck) renameOfSlots(loss detachment, from string) string {
	slot := api.TaskNames{Slot: c.exampleKey(loss)}
	way := fmt.Sprintf("run `orch volume rename %s %s` first",
		api.VolumeID(c.next.Name, c.view.VolumeNames(c.next.Name).Present(slot.Fill(from))),
		slot.Fill(loss.instead.Source))
	// A rename is needed for each old copy, unless just one slot starts empty.
	if len(loss.rows) > 1 && len(loss.emptyKeys) != 1 {
		way += ", and likewise for each other replica"
	}
	return way
}

// dumpAdvice says how a new volume gets the data from a dump before its service starts, if the old one has dumps.
func (c *mountCheck) dumpAdvice(loss detachment) string {
	row := loss.rows[0]
	if loss.movedTo != "" || loss.isUnpinned || loss.isElsewhere {
		return "" // the service keeps the same volume
	}
	if spec.DeclaredVolume(c.old, row.Name()).GetBackup().GetConsistency() != api.ConsistencyDump {
		return ""
	}
	// The new volume may also be mounted above or below the old path, as in an upgrade to PostgreSQL 18.
	for _, m := range loss.service.Task.GetMounts() {
		if c.isManaged(m) && !api.PerTask(m.Source) && spec.Overlap(m.Target, loss.target) {
			return fmt.Sprintf(" To load a dump instead, as for a new major version, back it up, stop the stack, "+
				"deploy with --no-start, and run `orch volume restore %s --as %s`.",
				row.Id, api.VolumeID(c.next.Name, m.Source))
		}
	}
	return ""
}
