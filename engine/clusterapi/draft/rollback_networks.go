package draft

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// replaceDockerNetworks lets a Compose project roll back to a release whose network of Docker is gone. For example,
// release 3 used Docker's network "proxy". An operator has since removed that, and a project now creates a network of
// the same name. A rollback to release 3 joins the new network, as it would otherwise be refused. from is the spec that
// the rollback returns to.
func (b *Builder) replaceDockerNetworks(ctx context.Context, d *Draft, from *api.StackSpec) {
	c := b.newComposeNetworks(ctx, d.Release.Spec)
	project := c.projectOf(from)
	if project == "" {
		return
	}
	for _, n := range slices.Clone(from.Networks) {
		if !isCustomDockerNetwork(n) || len(c.nodesWith(n.Name)) > 0 {
			continue
		}
		next := c.successor(n)
		if next == nil {
			continue // complete refuses the rollback if the network is known to be missing
		}
		changed := c.replace(n.Name, next, project)
		if changed {
			d.warn("Docker no longer has the network " + n.Name + ", so the services use the " +
				"one that a project creates under that name.")
		}
	}
}

// projectOf returns the name of the Compose project that an earlier spec of the stack belongs to, or "". Services that
// an older CLI has deployed lack ComposeProject, so the running services and the stack's label count too.
func (c *composeNetworks) projectOf(from *api.StackSpec) string {
	for _, svc := range slices.Concat(from.Services, c.deployed.GetServices()) {
		if svc.ComposeProject != "" {
			return svc.ComposeProject
		}
	}
	return from.Labels[spec.ComposeLabel]
}

// successor returns the network that has the name of Docker's network n now, as the stack would declare it, or nil.
func (c *composeNetworks) successor(n *api.NetworkSpec) *api.NetworkSpec {
	// The running stack may have made the switch already, to a network of its own or of another stack.
	for _, own := range c.deployed.GetNetworks() {
		if own.ComposeName == n.Name {
			return proto.CloneOf(own)
		}
	}
	if slices.ContainsFunc(c.view.Nodes(), func(node *api.Node) bool { return mayHaveNetwork(node, n.Name) }) {
		return nil // Docker's network may still exist on a node that doesn't report its networks
	}
	for _, other := range c.ofOtherStacks(n.Name) {
		if c.joinProblem(n, other) == "" {
			return &api.NetworkSpec{Name: other.Id, External: true, ComposeName: n.Name, Origin: n.Origin}
		}
	}
	return nil
}

// replace moves services from a network of Docker, and from its companion (see stayOnDocker), to next. It reports
// whether there were any.
func (c *composeNetworks) replace(dockerName string, next *api.NetworkSpec, project string) (changed bool) {
	companion := companionPrefix + dockerName
	// An existing entry for next is replaced too, so that next is only listed once.
	isReplaced := func(n string) bool { return n == dockerName || n == companion || n == next.Name }
	isCompanion := func(n string) bool { return strings.HasPrefix(n, companionPrefix) }
	for _, svc := range c.stack.Services {
		task := svc.Task
		i := slices.Index(task.Networks, dockerName)
		// The stack's own network may have the same name as Docker's had, so Task.Networks doesn't show which one a
		// service is on. NetworkNames does: it lists the stack's network, but for Docker's only the companion. This
		// matters in the rollback of a single service, where the others are on the stack's network already.
		isOnNextAlready := dockerName == next.Name && svc.NetworkNames[dockerName] == dockerName
		if i < 0 || isOnNextAlready {
			continue
		}
		// The new network takes the position of Docker's.
		before := slices.DeleteFunc(slices.Clone(task.Networks[:i]), isReplaced)
		after := slices.DeleteFunc(task.Networks[i:], isReplaced)
		task.Networks = slices.Concat(before, []string{next.Name}, after)
		if !slices.ContainsFunc(task.Networks, isCompanion) {
			task.DockerAliases = nil // it has left the last network of Docker that needed them
		}
		delete(svc.NetworkNames, companion)
		setComposeName(svc, next.Name, dockerName)
		if svc.ComposeProject == "" {
			svc.ComposeProject = project // names only resolve between projects
		}
		changed = true
	}
	if changed {
		// The loop has moved all services of the draft, so none needs the replaced declarations.
		others := slices.DeleteFunc(c.stack.Networks, func(n *api.NetworkSpec) bool { return isReplaced(n.Name) })
		c.stack.Networks = append(others, next)
	}
	return changed
}

// mayHaveNetwork reports whether a node has Docker, and that has a network or doesn't report its networks.
func mayHaveNetwork(node *api.Node, name string) bool {
	return spec.HasRuntime(node, api.RuntimeDocker) && spec.MayHaveNetwork(node, name)
}
