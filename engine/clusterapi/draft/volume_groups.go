package draft

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
	"orch/internal/prose"
)

// A volume is on one node, so the slots that share it have to run there. If web and worker both mount "uploads", their
// slots form a group (place.Group), and "uploads" is in its Shared. Two things can keep a group from running:
//   - a misfit: no node suits all of its services, as when web needs zone a and worker needs zone b;
//   - spread data: its data is on several nodes already (volume_spread.go).
//
// A release that causes such a problem is refused. If the stack runs like that already, it only gets a warning, so that
// it stays deployable.

const perNodeAdvice = `for a copy on each node, set copies = "per_node" (Compose: x-orch-copies)`

// checkGroup reports a group that can't run on one node, with a single reason.
func (c *dataCheck) checkGroup(group *place.Group) {
	misfit := c.misfit(group)
	if misfit == nil {
		// With copies = "one", spread data has its own message, which says how to merge the copies.
		isReported := c.reportSeveralCopies(group)
		if !isReported && c.isSpread(group) {
			c.reportSpreadData(group)
		}
		return
	}
	// An older release may have run web in zone a and worker in zone b, each with its own copy. They may go on like
	// that despite the misfit, until the playbook says how many copies it wants.
	setsCopies := func(name string) bool { return c.nextGroups.Copies(name) != "" }
	if c.isSpread(group) && !slices.ContainsFunc(group.Shared, setsCopies) {
		c.reportSpreadData(group)
		return
	}
	c.reportMisfit(group, misfit) // even if the data is spread, since merging it wouldn't let the group run
}

// reportMisfit refuses a misfit. It only warns if the running stack has one too, and copies = "one" isn't being added.
func (c *dataCheck) reportMisfit(group *place.Group, misfit *spec.Problem) {
	old := c.formerGroup(group)
	existsAlready := old != nil && !c.addsCopiesOne(group) && c.misfit(old) != nil
	c.refuseUnless(existsAlready, misfit.Origin, "%s, but %s, or give each a volume of its own; "+perNodeAdvice+"; "+
		"if the data is the same on every node, declare it with pin = False (Compose: x-orch-pin: false)",
		describeSharing(group), misfit.Text)
}

// describeSharing says why a group has to run on one node. It starts all messages about the group.
func describeSharing(group *place.Group) string {
	services, _ := group.Services()
	var shared []string
	for _, name := range group.Shared {
		shared = append(shared, describedName(name))
	}
	sharing := fmt.Sprintf("%s share %s, so they have to run on one node", namesOf(services), prose.List(shared))
	if len(services) == 1 {
		return "the tasks of " + sharing
	}
	return sharing
}

// formerGroup returns the group that a group continues in the running stack, or nil if it is new. A group counts as new
// if it starts to share data that has copies already. Sharing another volume that doesn't exist yet changes nothing.
func (c *dataCheck) formerGroup(group *place.Group) *place.Group {
	for _, slot := range group.Members {
		old := c.oldGroups.Of(slot.Service.Name, slot.Key)
		if old == nil {
			continue
		}
		isNewlyShared := func(name string) bool {
			return !slices.Contains(old.Shared, name) && len(c.ledger.Rows(c.next.Name, dataNamed(name))) > 0
		}
		if !slices.ContainsFunc(group.Shared, isNewlyShared) {
			return old
		}
	}
	return nil
}

// dataNamed returns the data with a name, as far as the ledger needs it to find rows. Only folders start with a slash.
func dataNamed(name string) spec.Data {
	if strings.HasPrefix(name, "/") {
		return spec.Data{Kind: api.VolumeFolder, Name: name}
	}
	return spec.Data{Name: name}
}

// misfit returns why the services of a group can't share any node, with a way out, or nil.
func (c *dataCheck) misfit(group *place.Group) *spec.Problem {
	services, slots := group.Services() // slots[i] is how many slots of services[i] are in the group
	var origin string
	var constraints []string
	for i, svc := range services {
		if why := replicasMisfit(svc, slots[i]); why != "" {
			return &spec.Problem{Origin: svc.Origin, Text: why}
		}
		if len(c.nodesFor(svc)) == 0 {
			return nil // it waits for a node anyway, which may suit the others, too
		}
		if all := svc.Placement.GetConstraints(); len(all) > 0 {
			origin = svc.Origin
			constraints = append(constraints, fmt.Sprintf("%s needs %s", svc.Name, strings.Join(all, " and ")))
		}
	}
	if len(c.nodesFor(services...)) > 0 {
		return nil
	}
	why := fmt.Sprintf("no node meets all of their constraints (%s): change these", strings.Join(constraints, "; "))
	return &spec.Problem{Origin: origin, Text: why}
}

// replicasMisfit returns why that many replicas of a service can't run on one node, with a way out, or "".
func replicasMisfit(svc *api.ServiceSpec, replicas int) string {
	if svc.Mode == api.ModeJob {
		return "" // its tasks can run one after the other, as place.FitsOneNode assumes
	}
	if limit := int(svc.Placement.GetMaxPerNode()); limit > 0 && replicas > limit {
		return fmt.Sprintf("%q has %d replicas and max_per_node = %d: raise that", svc.Name, replicas, limit)
	}
	if replicas > 1 && len(svc.Task.HostPorts) > 0 {
		return fmt.Sprintf("each of the %d replicas of %q needs port %d of its node: run one replica",
			replicas, svc.Name, svc.Task.HostPorts[0].Port)
	}
	return ""
}

func namesOf(services []*api.ServiceSpec) string {
	names := map[string]bool{}
	for _, svc := range services {
		names[fmt.Sprintf("%q", svc.Name)] = true
	}
	return prose.List(slices.Sorted(maps.Keys(names)))
}
