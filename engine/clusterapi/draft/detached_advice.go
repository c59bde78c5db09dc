package draft

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/rename"
)

// advice says how a service that would start empty can keep using its data.
func (c *mountCheck) advice(loss detachment) string {
	row := loss.rows[0]
	export := fmt.Sprintf("`orch volume export %s FILE --node %s`", row.Id, c.ledger.NodeName(row))
	switch {
	case loss.cause == mayLeaveNode:
		return "Unless every node sees the same files there, save them with " + export +
			", unpack that on shared storage, and mount it under a new name."
	case loss.cause == mustLeaveNode:
		return fmt.Sprintf("To keep the data, let it run on %s, or save it with %s.", c.ledger.NodeName(row), export)
	case loss.movedTo != "":
		return fmt.Sprintf("Make sure that its program looks for the data at %s, or keep the path.", loss.movedTo)
	case loss.cause == replacedByFolder:
		return "If it still needs the data, save it with " + export + ", and add its files to the folder."
	case loss.cause == mountDropped && c.isRollback:
		return "If it still needs the data, save it with " + export + ", or deploy the earlier version instead."
	case loss.cause == mountDropped || loss.cause == replacedByTmpfs:
		return "If it still needs the data, keep the mount."
	}
	return c.newSourceAdvice(loss, export) // only replacedBySource is left, as the other causes never start empty
}

// newSourceAdvice says how the data gets into the volume or the host's folder that replaces its own.
func (c *mountCheck) newSourceAdvice(loss detachment, export string) string {
	if !c.isCreatedEmpty(loss.newMount) {
		return "Unless the data is there already, copy it first: " + export + " saves it as an archive."
	}
	if ways := c.waysToRename(loss); len(ways) > 0 {
		advice := "To keep the data, " + strings.Join(ways, ", or ") + "."
		if !api.PerTask(loss.oldSource) && c.getsSeveralVolumes(loss) {
			advice += " Only the first replica gets it."
		}
		return advice
	}
	return c.importAdvice(loss, export)
}

// getsSeveralVolumes reports whether the service has several slots, each with its own volume at the new mount.
func (c *mountCheck) getsSeveralVolumes(loss detachment) bool {
	return isPerSlot(loss.newMount) && len(c.slotKeys(loss.service)) > 1
}

// exampleKey returns the key of the slot that a command in the advice is written for.
func (c *mountCheck) exampleKey(loss detachment) string {
	if len(loss.onlySlots) > 0 {
		return loss.onlySlots[0]
	}
	if keys := c.slotKeys(loss.service); len(keys) > 0 {
		return keys[0]
	}
	return firstSlot
}

// importAdvice says how to copy the data into the new volume. export is the command that saves its first copy.
func (c *mountCheck) importAdvice(loss detachment, export string) string {
	key := c.exampleKey(loss)
	target := spec.Shown(spec.Data{Name: c.names.Declared(loss.newMount.Source)}.NameInSlot(key))
	load := "`orch volume import " + api.VolumeID(c.next.Name, target) + " FILE`"
	// An import is needed for each new volume that starts empty, and an export for each old copy.
	if !loss.isOfOneSlot() && c.getsSeveralVolumes(loss) {
		load += " and so on"
	}
	save := "it with " + export
	if len(loss.rows) > 1 {
		save = "each copy, as with " + export
	}
	return "To carry the data over, save " + save + ", and run " + load + " after you deploy."
}

// waysToRename returns instructions, each of which gives the data the name of the new volume: an edit to the playbook,
// a command, both or neither.
func (c *mountCheck) waysToRename(loss detachment) (ways []string) {
	from, to := c.nameToRename(loss), loss.newMount.Source
	if !rename.IsPossible(c.view, c.next, from, to) {
		return nil
	}
	hasPlaceholders := api.PerTask(from)

	// A rollback deploys a stored spec, and the volume for an image's VOLUME is declared by orch, not by the playbook.
	canEditPlaybook := !c.isRollback && !loss.newMount.FromImage
	if canEditPlaybook && hasPlaceholders {
		ways = append(ways, "set the volume's renamed_from to its previous name")
	} else if canEditPlaybook {
		ways = append(ways,
			fmt.Sprintf("add renamed_from = %q to the volume (in Compose, x-orch-renamed-from: %[1]s)", from))
	}

	switch {
	case c.old == nil:
		return ways // the command only works in a deployed stack
	case !hasPlaceholders:
		// If the new name is per slot, the first slot gets the data, as it would with renamed_from.
		return append(ways, c.renameCommand(from, api.TaskNames{Slot: firstSlot}.Fill(to)))
	case loss.newMount.FromImage:
		return append(ways, c.renameOfSlots(loss, from)) // one command for each slot is the only way
	}
	return ways
}

// nameToRename returns the name of the detached volume, such as "data". If the volumes of all slots have to be renamed,
// that is the name with its placeholders, such as data-{slot}.
func (c *mountCheck) nameToRename(loss detachment) string {
	first := loss.rows[0]
	hasSeveralNames := slices.ContainsFunc(loss.rows, func(row *api.Volume) bool { return row.Id != first.Id })
	staysPerTask := api.PerTask(loss.oldSource) && api.PerTask(loss.newMount.Source)
	if hasSeveralNames || staysPerTask {
		pattern, _ := api.SplitRenamed(loss.oldSource)
		return pattern
	}
	return c.presentName(first.Name())
}

func (c *mountCheck) renameCommand(from, to string) string {
	return fmt.Sprintf("run `orch volume rename %s %s` first", api.VolumeID(c.next.Name, from), to)
}

// renameOfSlots returns the command that renames the volume of each slot. from has the slot's placeholder.
func (c *mountCheck) renameOfSlots(loss detachment, from string) string {
	slot := api.TaskNames{Slot: c.exampleKey(loss)}
	way := c.renameCommand(c.presentName(slot.Fill(from)), slot.Fill(loss.newMount.Source))
	// A rename is needed for each old copy, unless just one slot starts empty.
	if len(loss.rows) > 1 && !loss.isOfOneSlot() {
		way += ", and likewise for each other replica"
	}
	return way
}

// dumpAdvice says how a new volume gets the data from a dump before its service starts, if the old one has dumps.
func (c *mountCheck) dumpAdvice(loss detachment) string {
	row := loss.rows[0]
	if loss.movedTo != "" || loss.cause == mayLeaveNode || loss.cause == mustLeaveNode {
		return "" // the service keeps the same volume
	}
	if spec.DeclaredVolume(c.old, row.Name()).GetBackup().GetConsistency() != api.ConsistencyDump {
		return ""
	}
	// The new volume may also be mounted above or below the old path, as in an upgrade to PostgreSQL 18.
	for _, m := range loss.service.Task.GetMounts() {
		if c.isCreatedEmpty(m) && !api.PerTask(m.Source) && spec.Overlap(m.Target, loss.target) {
			return fmt.Sprintf(" To load a dump instead, as for a new major version, back it up, stop the stack, "+
				"deploy with --no-start, and run `orch volume restore %s --as %s`.",
				row.Id, api.VolumeID(c.next.Name, m.Source))
		}
	}
	return ""
}
