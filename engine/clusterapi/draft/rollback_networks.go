package draft

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// replaceDockerNetworks lets a rollback of a Compose project work after a network of Docker has made way for one that
// a project creates: its services get that one. from is the spec that they come from.
func (b *Builder) replaceDockerNetworks(ctx context.Context, d *Draft, from *api.StackSpec) {
	c := &composeNetworks{stack: d.Release.Spec}
	c.look(ctx, b)
	project := ""
	for _, svc := range slices.Concat(from.Services, c.deployed.GetServices()) {
		project = cmp.Or(project, svc.ComposeProject)
	}
	if project = cmp.Or(project, from.Labels[spec.ComposeLabel]); project == "" {
		return
	}
	for _, n := range slices.Clone(from.Networks) {
		if !isDockerNetwork(n) || len(c.nodesWith(n.Name)) > 0 {
			continue
		}
		if next := c.successor(n); next != nil && c.replace(n.Name, next, project) {
			d.Warnings = append(d.Warnings, "Docker no longer has the network "+n.Name+", so the services use the "+
				"one that a project creates under that name.")
		}
	}
}

// successor returns the network that has the name of Docker's network n now, as the stack would declare it, or nil.
func (c *composeNetworks) successor(n *api.NetworkSpec) *api.NetworkSpec {
	for _, has := range c.deployed.GetNetworks() {
		if has.ComposeName == n.Name {
			return proto.CloneOf(has)
		}
	}
	if slices.ContainsFunc(c.view.Nodes(), func(node *api.Node) bool { return mayHaveNetwork(node, n.Name) }) {
		return nil
	}
	for _, other := range c.named(n.Name) {
		if c.mayFind(other) && c.view.Stack(other.Stack).GetExpiresAt() == nil {
			return &api.NetworkSpec{Name: other.Id, External: true, ComposeName: n.Name, Origin: n.Origin}
		}
	}
	return nil
}

// replace moves services from a network of Docker, and from the one that useDockers has put beside it, to next. It
// reports whether there were any.
func (c *composeNetworks) replace(name string, next *api.NetworkSpec, project string) (changed bool) {
	beside := "_" + name
	isOld := func(n string) bool { return n == name || n == beside || n == next.Name }
	for _, svc := range c.stack.Services {
		t := svc.Task
		i := slices.Index(t.Networks, name)
		if i < 0 || name == next.Name && svc.NetworkNames[name] == name {
			continue
		}
		before := slices.DeleteFunc(slices.Clone(t.Networks[:i]), isOld)
		t.Networks = slices.Concat(before, []string{next.Name}, slices.DeleteFunc(t.Networks[i:], isOld))
		if !slices.ContainsFunc(t.Networks, func(n string) bool { return n[0] == '_' }) {
			t.DockerAliases = nil
		}
		delete(svc.NetworkNames, beside)
		nameNetwork(svc, next.Name, name)
		svc.ComposeProject, changed = cmp.Or(svc.ComposeProject, project), true // names only resolve between projects
	}
	if changed {
		others := slices.DeleteFunc(c.stack.Networks, func(n *api.NetworkSpec) bool { return isOld(n.Name) })
		c.stack.Networks = append(others, next)
	}
	return changed
}
