package place

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
)

// These warnings are about data that gets several copies by default. Say web has 2 replicas that write to the volume
// "uploads", and its playbook doesn't set `copies`. On two nodes, each replica only sees its own uploads.

// Warning says that the tasks which use some data don't all see the same files, although the stack hasn't chosen that.
type Warning struct {
	Name   string // of the data
	Origin string
	Text   string
}

// String returns the warning as commands print it.
func (w Warning) String() string { return "warning: " + w.Text }

// Warnings returns a warning for each volume or folder that needs a choice of copies, sorted by name. rows are the
// stack's, or nil without a cluster. These aren't among the warnings from evaluating a playbook, because a new one
// there would break the users' tests that compare them.
func (g *Groups) Warnings(rows []*api.Volume) (all []Warning) {
	holders := map[string][]string{} // names of nodes, by the name of the data
	for _, row := range rows {
		if !row.InTrash() && !row.Unowned && row.Exists { // one that was empty may have files by now
			holders[row.Name()] = append(holders[row.Name()], row.NodeName)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(g.servicesUsing)) {
		if !g.isSpreadByDefault(name) {
			continue
		}
		if problem := g.describeSpread(name, holders[name]); problem != "" {
			text := problem + ": " + g.adviseChoice(name)
			all = append(all, Warning{Name: name, Origin: g.servicesUsing[name][0].Origin, Text: text})
		}
	}
	return all
}

// isSpreadByDefault reports whether tasks write to some data that gets a copy on each of their nodes, although
// nothing in the stack asks for that.
func (g *Groups) isSpreadByDefault(name string) bool {
	if g.copies[name] != "" || g.TiesToOneNode(name) {
		return false // the stack has chosen, or the data ties its users to one node
	}
	if api.PerTask(name) || len(g.globalsUsing[name]) > 0 {
		return false // with a placeholder in the name, or a global service, separate copies are no surprise
	}
	return slices.ContainsFunc(g.mountsOf(name), func(d spec.Data) bool { return d.Writes })
}

// describeSpread says why such data has several copies, or returns "" if it won't have. holders are the names of the
// nodes that have a copy now.
func (g *Groups) describeSpread(name string, holders []string) string {
	consequence := "so each node has its own copy of " + Described(name) +
		", and a task only sees the files on its node"
	services := g.servicesChoosingNodes(name)
	if g.forcedPerNode[name] {
		var quoted []string
		for _, svc := range services {
			quoted = append(quoted, strconv.Quote(svc.Name))
		}
		return prose.List(quoted) + " can't all run on one node, " + consequence
	}
	if len(services) == 0 {
		return "" // a cycle of `near`, which validation refuses
	}
	svc := services[0] // the only one, or the data would be shared
	switch {
	case Slots(svc) == 0:
		return "" // it is scaled to zero, so no task misses any files
	case len(holders) > Slots(svc):
		return fmt.Sprintf("the nodes %s each have a copy of %s, but %s, so some copies are unreachable",
			prose.List(slices.Sorted(slices.Values(holders))), Described(name), describeCount(svc))
	case g.maxNodes(name) > 1:
		return describeCount(svc) + ", " + consequence
	}
	return ""
}

// maxNodes returns on how many nodes the users of some data can run at once.
func (g *Groups) maxNodes(name string) int {
	representatives := map[Member]bool{}
	for _, user := range g.slotsUsing[name] {
		representatives[g.representative(user)] = true
	}
	return len(representatives)
}

// representative returns the same slot for all slots that always run on the same node.
func (g *Groups) representative(m Member) Member {
	for range len(g.services) { // validation refuses a cycle of `near`, but this must not hang on one
		anchor := g.anchorOf(m.Service)
		if anchor == nil {
			break
		}
		m.Service = anchor
		if !isWithinCount(anchor, m.Key) {
			m.Key = "1" // the anchor has fewer slots, so this one adds no node
		}
	}
	if group := g.Of(m.Service.Name, m.Key); group != nil {
		return group.Members[0]
	}
	if spec.NamesOneNode(m.Service) {
		m.Key = "1"
	}
	return m
}

// describeCount returns a text such as `service "web" has 2 replicas`.
func describeCount(svc *api.ServiceSpec) string {
	count := Slots(svc)
	plural := "s"
	if count == 1 {
		plural = ""
	}
	switch {
	case svc.Mode == api.ModeJob:
		return fmt.Sprintf("job %q has %d task%s", svc.Name, count, plural)
	case svc.Autoscale != nil:
		return fmt.Sprintf("service %q has up to %d replica%s", svc.Name, count, plural)
	}
	return fmt.Sprintf("service %q has %d replica%s", svc.Name, count, plural)
}

// adviseChoice says how to choose the copies of some data.
func (g *Groups) adviseChoice(name string) string {
	builtin := "volume()"
	if strings.HasPrefix(name, "/") {
		builtin = "bind()"
	}
	condition := ""
	users := &Group{Members: g.slotsUsing[name]}
	if g.forcedPerNode[name] || users.neverFits() {
		condition = " once their constraints, max_per_node and ports allow that"
	}
	return fmt.Sprintf(`in %s, set copies = "one" to run all tasks on one node with the same files%s, or `+
		`copies = "per_node" to keep separate copies (Compose: x-orch-copies)`, builtin, condition)
}

// Described returns the name of a volume, or the path of a folder, for people.
func Described(name string) string {
	name = spec.Shown(name)
	if strings.HasPrefix(name, "/") {
		return "folder " + name
	}
	return fmt.Sprintf("volume %q", name)
}
