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
)

// awaitRuntimes waits until a node has reported its runtimes, if the stack needs connections to containers.
func (b *Builder) awaitRuntimes(ctx context.Context, stack *api.StackSpec) {
	if slices.ContainsFunc(stack.Services, func(svc *api.ServiceSpec) bool {
		needs, _ := connectionsTo(svc)
		return len(needs) > 0
	}) {
		b.awaitFirstReport(ctx)
	}
}

// unreachable returns a message for each service that needs connections to its containers, but can only run on nodes
// that can't make them.
func unreachable(v state.View, stack *api.StackSpec) (messages []string) {
	for _, svc := range stack.Services {
		needs, instead := connectionsTo(svc)
		if len(needs) == 0 {
			continue
		}
		if n := firstIfAllIsolated(v, svc); n != nil {
			messages = append(messages, spec.Problem{Origin: svc.Origin, Text: fmt.Sprintf(
				"service %q has %s, but node %s can't connect to containers: %s. Use %s, or run orch on a host whose "+
					"Docker Engine runs as root",
				svc.Name, strings.Join(needs, " and "), n.Name, spec.WhyIsolated(n), strings.Join(instead, " and "),
			)}.Error())
		}
	}
	return messages
}

// connectionsTo returns the features of a service for which its node connects to its containers, and their
// alternatives.
func connectionsTo(svc *api.ServiceSpec) (needs, instead []string) {
	if svc.Task.GetRuntime() != api.RuntimeDocker {
		return nil, nil
	}
	if spec.HasNetworkCheck(svc.Task) {
		needs = append(needs, "an HTTP or TCP health check")
		instead = append(instead, "health.cmd()")
	}
	proxied := func(p *api.PortSpec) bool { return p.Publish > 0 && p.Mode != api.PortHost }
	switch {
	case len(svc.Routes) > 0:
		needs = append(needs, "a route")
	case slices.ContainsFunc(svc.Ports, proxied):
		needs = append(needs, "a published port")
	default:
		return needs, instead
	}
	return needs, append(instead, `port(..., mode = "host")`)
}

// firstIfAllIsolated returns the first node that may run a service if all such nodes are isolated, or else nil. A node
// is isolated if its agent can't connect to its containers, as with rootless Docker.
func firstIfAllIsolated(v state.View, svc *api.ServiceSpec) (isolated *api.Node) {
	for _, n := range v.Nodes() {
		switch {
		case !spec.HasRuntime(n, api.RuntimeDocker) || !spec.Fits(svc, n):
			continue
		case spec.WhyIsolated(n) == "":
			return nil
		case isolated == nil:
			isolated = n
		}
	}
	return isolated
}

// refuseUnreachable returns an error if a draft would start or change a stack that has unreachable services.
// warnOfNodes has listed those in d.unreachable.
func refuseUnreachable(d *Draft) error {
	changesNothing := len(d.Changes) == 0 && !d.startsStack
	if len(d.unreachable) == 0 || changesNothing {
		return nil
	}
	return refusal(Blocked,
		errors.New(strings.Join(d.unreachable, "\n")+"\nnothing was changed; --force deploys it anyway"))
}
