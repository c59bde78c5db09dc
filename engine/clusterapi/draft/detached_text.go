package draft

import (
	"cmp"
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/bytesize"
	"orch/internal/prose"
)

// describe returns a detachment as clients get it, with a text such as `db gets the empty volume "data2" at
// /var/lib/db; its data is kept in ...`.
func (c *mountCheck) describe(loss detachment) *api.DetachedData {
	out := &api.DetachedData{
		Service: loss.service.Name, Path: loss.target, Replacement: c.names.Declared(loss.newMount.GetSource()),
		StartsEmpty: loss.startsEmpty, Origin: cmp.Or(loss.newMount.GetOrigin(), loss.service.Origin),
	}
	var copies []string
	for _, row := range loss.rows {
		described := &api.DetachedCopy{Id: row.Id, Node: c.ledger.NodeName(row)}
		size := ""
		if report := c.reportOn(row); report != nil && report.Size != nil {
			described.Size = report.Size
			size = bytesize.Format(*report.Size) + " "
		}
		out.Copies = append(out.Copies, described)
		name := describedName(c.presentName(row.Name()))
		copies = append(copies, fmt.Sprintf("%s (%son %s)", name, size, described.Node))
	}
	change := c.describeChange(loss)
	out.Text = fmt.Sprintf("%s %s; its data is kept in %s", loss.subject(), change, prose.FirstFew(copies))
	if loss.movedTo != "" {
		out.Text += ", and is mounted at " + loss.movedTo
	}
	if loss.startsEmpty {
		out.Advice = c.advice(loss) + c.dumpAdvice(loss)
	}
	return out
}

// presentName returns the name by which operators know existing data. Rows and specs have a volume's stored name, which
// stays the same when the volume is renamed.
func (c *mountCheck) presentName(stored string) string {
	return c.view.VolumeNames(c.next.Name).Present(stored)
}

// describeChange says what happens to the service.
func (c *mountCheck) describeChange(loss detachment) string {
	switch loss.cause {
	case serviceRemoved:
		return "is removed"
	case replacedByFolder:
		return "gets the files of a folder at " + loss.target
	case replacedByFiles:
		return "gets the deployed files at " + loss.target
	case mountDropped:
		return "no longer has a mount at " + loss.target
	case replacedByTmpfs:
		return "gets an empty tmpfs at " + loss.target
	}
	return c.describeNewMount(loss)
}

// describeNewMount names the volume or the host's folder that the service gets, and says whether that is empty.
func (c *mountCheck) describeNewMount(loss detachment) string {
	source := c.names.Declared(loss.newMount.Source)
	gets := fmt.Sprintf("gets %s at %s", describedName(source), loss.target)
	switch {
	case loss.cause == mayLeaveNode:
		return gets + ", which no longer ties it to a node and may be empty on others"
	case !loss.startsEmpty:
		return gets
	case !c.isCreatedEmpty(loss.newMount):
		return gets + ", which may be empty"
	}
	if loss.isOfOneSlot() {
		source = spec.Data{Name: source}.NameInSlot(loss.onlySlots[0])
	}
	return fmt.Sprintf("gets the empty %s at %s", describedName(source), loss.target)
}

// isOfOneSlot reports whether just one of several slots starts empty.
func (loss detachment) isOfOneSlot() bool { return len(loss.onlySlots) == 1 }

// subject returns the service, or its slots that start empty if others don't.
func (loss detachment) subject() string {
	if len(loss.onlySlots) == 0 {
		return loss.service.Name
	}
	var slots []string
	for _, key := range loss.onlySlots {
		slots = append(slots, loss.service.Name+"."+key)
	}
	if len(slots) == 1 {
		return slots[0]
	}
	return "each of " + prose.FirstFew(slots)
}

// isCreatedEmpty reports whether a mount of the release is a volume that orch creates empty.
func (c *mountCheck) isCreatedEmpty(m *api.Mount) bool {
	vol := spec.DeclaredVolume(c.next, m.Source)
	return m.Type == api.MountVolume && !vol.GetExternal() && vol.GetOptions()["device"] == ""
}
