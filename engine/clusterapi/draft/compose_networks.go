package draft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// Under Compose, an external network is any network of that name: somebody may have created it in Docker, or another
// project may declare it. Only the cluster knows which, so this file decides it for services with compose_project.
//
// For example, the stack shop names the external network "proxy". If the stack edge creates a network under that name,
// shop's spec is rewritten to join edge's network (see join). If Docker has it, the name stays (see stayOnDocker). The
// release stores the result, so grants, plans and rollbacks only see ordinary networks.

// composeNetworks resolves the external networks of one stack.
type composeNetworks struct {
	view     state.View
	stack    *api.StackSpec          // the draft's spec, which is changed in place
	deployed *api.StackSpec          // what the stack runs, or nil
	mayFind  func(*api.Network) bool // see Builder.MayFindNetwork
	warnings []string
}

// resolveComposeNetworks connects the services with compose_project in a draft to the networks that they mean, and
// gives them their names there.
func (b *Builder) resolveComposeNetworks(ctx context.Context, d *Draft) error {
	stack := d.Release.Spec
	externals := filter(stack.Networks, func(n *api.NetworkSpec) bool {
		return isCustomDockerNetwork(n) && len(composeServicesOn(stack, n.Name)) > 0
	})
	if len(externals) > 0 {
		b.awaitFirstReport(ctx) // the report lists the networks of Docker
	}
	c := b.newComposeNetworks(ctx, stack)
	// This comes before resolve, whose companion networks must get no name under Compose.
	c.nameOwnNetworks()
	var problems []error
	for _, n := range externals {
		if why := c.resolve(n); why != "" {
			problems = append(problems, spec.Problem{Origin: n.Origin, Text: why})
		}
	}
	if len(problems) > 0 {
		return refusal(Blocked, errors.Join(problems...))
	}
	d.warn(c.warnings...)
	return nil
}

// newComposeNetworks returns a resolver for a draft's spec, with the present state of the cluster.
func (b *Builder) newComposeNetworks(ctx context.Context, stack *api.StackSpec) *composeNetworks {
	v := b.View()
	mayFind := func(n *api.Network) bool { return b.MayFindNetwork == nil || b.MayFindNetwork(ctx, v, n) }
	return &composeNetworks{view: v, stack: stack, deployed: Running(v, stack.Name), mayFind: mayFind}
}

// isCustomDockerNetwork reports whether a stack expects a network in Docker, other than host, none and bridge.
func isCustomDockerNetwork(n *api.NetworkSpec) bool {
	return n.External && spec.HasDockerNames(n.Name)
}

// composeServicesOn returns the services with compose_project that are on a network.
func composeServicesOn(stack *api.StackSpec, network string) []*api.ServiceSpec {
	return filter(stack.Services, func(svc *api.ServiceSpec) bool {
		return svc.ComposeProject != "" && slices.Contains(svc.Task.GetNetworks(), network)
	})
}

func (c *composeNetworks) warn(n *api.NetworkSpec, format string, args ...any) {
	c.warnings = append(c.warnings,
		spec.Problem{Origin: n.Origin, Text: "warning: " + fmt.Sprintf(format, args...)}.Error())
}

// nameOwnNetworks gives the networks that the stack creates their names under Compose.
func (c *composeNetworks) nameOwnNetworks() {
	for _, n := range c.stack.Networks {
		services := composeServicesOn(c.stack, n.Name)
		if n.External || len(services) == 0 {
			continue
		}
		// Without `name:` in the file, Compose calls the network PROJECT_NAME. With one, Compose would reuse any
		// network of that name, but orch creates a separate one.
		if n.ComposeName == "" {
			n.ComposeName = services[0].ComposeProject + "_" + n.Name
		} else if others := c.ofOtherStacks(n.ComposeName); len(others) > 0 {
			c.warn(n, "stack %q also creates a network named %q, and the two aren't connected: to share one, set "+
				"external: true in one of the projects", others[0].Stack, n.ComposeName)
		} else if nodes := c.nodesWith(n.ComposeName); len(nodes) > 0 {
			c.warn(n, "Docker on %s also has a network named %q, and the two aren't connected: set external: true "+
				"to use Docker's, or %s", prose.First(maxNamed, nodes), n.ComposeName, removalAdvice(n.ComposeName))
		}
		for _, svc := range services {
			setComposeName(svc, n.Name, n.ComposeName)
		}
	}
}

// removalAdvice says how to remove a network from Docker, which refuses that while containers are on it.
func removalAdvice(name string) string {
	return fmt.Sprintf("stop the stacks on Docker's network with `orch stack stop` (they are down until you deploy "+
		"them again), then run `docker network rm %s` on the nodes", name)
}

func setComposeName(svc *api.ServiceSpec, inStack, underCompose string) {
	if svc.NetworkNames == nil {
		svc.NetworkNames = map[string]string{}
	}
	svc.NetworkNames[inStack] = underCompose
}

// ofOtherStacks returns the networks of other stacks that have a name under Compose, oldest first.
func (c *composeNetworks) ofOtherStacks(name string) []*api.Network {
	all := filter(c.view.Networks(), func(n *api.Network) bool {
		return n.Spec.ComposeName == name && n.Stack != c.stack.Name && !c.view.Stack(n.Stack).GetRemoved()
	})
	slices.SortStableFunc(all, func(a, b *api.Network) int {
		return a.CreatedAt.AsTime().Compare(b.CreatedAt.AsTime())
	})
	return all
}

// nodesWith returns the names of the nodes whose Docker is known to have a network.
func (c *composeNetworks) nodesWith(name string) (names []string) {
	for _, node := range c.view.Nodes() {
		if spec.ListsNetwork(node, name) {
			names = append(names, node.Name)
		}
	}
	slices.Sort(names)
	return names
}

// resolve decides which network an external one is. It returns why there is none, or "". A stack stays on the network
// that it has joined, and Docker's network comes before another stack's, so that no stack can draw others away.
func (c *composeNetworks) resolve(n *api.NetworkSpec) (problem string) {
	others := c.ofOtherStacks(n.Name)
	for _, other := range others {
		// An earlier release has joined this network under the same name.
		if spec.Find(c.deployed.GetNetworks(), other.Id).GetComposeName() == n.Name {
			c.join(n, other)
			return ""
		}
	}
	if nodes := c.nodesWith(n.Name); len(nodes) > 0 {
		if len(others) > 0 {
			c.warn(n, "network %q is Docker's network on %s, which isn't connected to the one that stack %q creates: "+
				"to join that one, %s, and deploy again",
				n.Name, prose.First(maxNamed, nodes), others[0].Stack, removalAdvice(n.Name))
		}
		c.stayOnDocker(n)
		return ""
	}
	if len(others) > 0 {
		return c.joinOldest(n, others)
	}
	if !isKnownToBeMissing(c.view, n.Name, spec.MayHaveNetwork) {
		c.stayOnDocker(n) // the nodes don't report their networks
		return ""
	}
	return fmt.Sprintf("network %q is external, and no stack or node has it: deploy the project that "+
		"creates it first, or run `docker network create %s` on the nodes, which notice it within 10s. If an earlier "+
		"version of orch deployed that project, set attachable: true on its network, and deploy it again",
		n.Name, n.Name)
}

// joinOldest joins the first of some networks that the stack may join, so that a newer namesake changes nothing. If
// there is none, it returns the problem with the last, as solving any one is enough.
func (c *composeNetworks) joinOldest(n *api.NetworkSpec, others []*api.Network) (problem string) {
	for _, other := range others {
		problem = c.joinProblem(n, other)
		if problem == "" {
			c.join(n, other)
			break
		}
	}
	return problem
}

// joinProblem returns why the network of another stack can't take the place of n, or "" if it can.
func (c *composeNetworks) joinProblem(n *api.NetworkSpec, other *api.Network) string {
	if c.view.Stack(other.Stack).GetExpiresAt() != nil {
		return fmt.Sprintf("network %q belongs to stack %q, which has a ttl, so other stacks can't join it: "+
			"create the network in a stack without a ttl", n.Name, other.Stack)
	}
	if !c.mayFind(other) {
		return fmt.Sprintf("network %q belongs to stack %q, which isn't the same team's: set attachable: true "+
			"on the network there, and name: %s here", n.Name, other.Stack, other.Id)
	}
	return ""
}

// join puts services on the network of another stack instead of n.
func (c *composeNetworks) join(n *api.NetworkSpec, other *api.Network) {
	for _, svc := range composeServicesOn(c.stack, n.Name) {
		// The other network takes the position of n, and is listed once even if the service also names it by its id.
		networks := slices.Clone(svc.Task.Networks)
		networks = slices.DeleteFunc(networks, func(name string) bool { return name == other.Id })
		networks[slices.Index(networks, n.Name)] = other.Id
		svc.Task.Networks = networks
		setComposeName(svc, other.Id, n.Name)
	}
	// A service without compose_project may still be on Docker's network, which then stays declared.
	isUsed := slices.ContainsFunc(c.stack.Services, func(svc *api.ServiceSpec) bool {
		return slices.Contains(svc.Task.GetNetworks(), n.Name)
	})
	if !isUsed {
		c.stack.Networks = slices.DeleteFunc(c.stack.Networks, func(o *api.NetworkSpec) bool { return o == n })
	}
	// The file may also declare the other network by its id. This declaration replaces that one.
	c.stack.Networks = slices.DeleteFunc(c.stack.Networks, func(o *api.NetworkSpec) bool { return o.Name == other.Id })
	c.stack.Networks = append(c.stack.Networks,
		&api.NetworkSpec{Name: other.Id, External: true, ComposeName: n.Name, Origin: n.Origin})
}

// companionPrefix starts the name of a companion network. No playbook can declare such a name.
const companionPrefix = "_"

// stayOnDocker gives services their names on a network of Docker. That network ends at each node, so they also get a
// companion: a network of the stack's own, on which they reach each other and the cluster's DNS. It is internal and
// comes last, so that Docker's network still decides how they reach anything else.
func (c *composeNetworks) stayOnDocker(n *api.NetworkSpec) {
	companion := &api.NetworkSpec{Name: companionPrefix + n.Name, Encrypted: true, Internal: true, Origin: n.Origin}
	c.stack.Networks = append(c.stack.Networks, companion)
	for _, svc := range composeServicesOn(c.stack, n.Name) {
		svc.Task.Networks = append(slices.Clip(svc.Task.Networks), companion.Name)
		svc.Task.DockerAliases = dockerAliases(svc)
		setComposeName(svc, companion.Name, n.Name)
	}
	if len(c.view.Nodes()) > 1 {
		c.warn(n, "network %q is Docker's, so it ends at each node: the services of this stack reach each other on "+
			"any node, but other stacks and containers only on the same one. To connect stacks across nodes, %s, "+
			"and let one project create it with name: %[1]s instead of external: true", n.Name, removalAdvice(n.Name))
	}
}

// dockerAliases returns the names that the containers of a service have under Compose.
func dockerAliases(svc *api.ServiceSpec) []string {
	names := append([]string{svc.Name}, svc.Aliases...)
	all := slices.Clone(names)
	slot := api.TaskPlaceholder("slot")
	for _, name := range names {
		// Compose derives names such as shop-my_db-1 from the service's name in the project. If orch had to turn my_db
		// into my-db, the original is among the aliases. Other aliases get no derived names.
		if strings.NewReplacer("_", "-", ".", "-").Replace(name) == svc.Name {
			dashed, underscored := svc.ComposeProject+"-"+name, svc.ComposeProject+"_"+name
			all = append(all, dashed+"-"+slot, underscored+"_"+slot, underscored)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
