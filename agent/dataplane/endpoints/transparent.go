package endpoints

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"

	"orch/agent/dataplane/transparent"
	"orch/engine/api"
)

// Replies routes the replies of tasks on transparent connections back to the proxy.
type Replies struct {
	Route    func() error // prepares this host
	FindPath func(namespace, address string) (transparent.Path, error)
}

// keepsClientAddress reports whether a port of a service's tasks is published with keep_client_address.
func keepsClientAddress(s *api.EndpointService, target uint32) bool {
	return slices.ContainsFunc(s.GetPorts(), func(p *api.PortSpec) bool {
		return p.Target == target && p.KeepClientAddress
	})
}

// transparentTargets returns the transparent targets on this node.
func transparentTargets(all *api.Published) (targets []*api.Target) {
	for _, r := range all.Routes {
		for _, t := range r.Targets {
			if t.Transparent && t.Node == "" {
				targets = append(targets, t)
			}
		}
	}
	for _, r := range all.Reachable {
		if r.Transparent != nil {
			targets = append(targets, r.Transparent)
		}
	}
	return targets
}

// taskPath is the path to the task that has a network namespace.
type taskPath struct {
	namespace string
	transparent.Path
}

// routeReplies prepares this host and the tasks for the transparent targets in what is about to be published, and
// points each at the address from which its replies return through this host. After an error, they stay transparent and
// their connections may fail. Otherwise every client would appear as the gateway, which a mail server, for example,
// trusts as part of its own subnet.
func (p *Controller) routeReplies(all *api.Published, local map[string]Local) (err error) {
	paths := map[string]taskPath{}
	needed := false
	for _, t := range transparentTargets(all) {
		at, _ := netip.ParseAddrPort(t.Address)
		if p.Replies == nil || !at.Addr().Is4() || at.Addr().IsLoopback() {
			t.Transparent = false // without root, the service's status says so
			continue
		}
		needed = true
		namespace := local[t.TaskId].Namespace
		if namespace == "" {
			continue // an agent that has just started doesn't know it yet
		}
		path, known := paths[t.TaskId]
		if !known {
			var findErr error
			path, findErr = p.pathTo(t.TaskId, namespace, at.Addr())
			if errors.Is(findErr, os.ErrNotExist) {
				continue // the task has ended
			}
			if findErr != nil {
				err = fmt.Errorf("task %s: %w", t.TaskId, findErr)
				continue
			}
			paths[t.TaskId] = path
		}
		t.Address = net.JoinHostPort(path.Address, itoa(t.Port))
		t.Unrouted = path.Unrouted
	}
	if needed {
		err = errors.Join(p.Replies.Route(), err)
	}
	p.mu.Lock()
	p.paths = paths
	p.mu.Unlock()
	if err != nil {
		return fmt.Errorf("ports that keep their clients' addresses can't reach tasks here: %w", err)
	}
	return nil
}

// pathTo returns the path to a task. The one from the previous table holds for as long as the task has its namespace.
func (p *Controller) pathTo(task, namespace string, address netip.Addr) (taskPath, error) {
	if previous := p.paths[task]; previous.namespace == namespace {
		return previous, nil
	}
	path, err := p.Replies.FindPath(namespace, address.String())
	return taskPath{namespace, path}, err
}

// Ports returns the ids of the tasks here that see all clients as transparent.StandIn, and what keeps published ports
// from working.
func (p *Controller) Ports() (unrouted []string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(p.paths)) {
		if p.paths[id].Unrouted {
			unrouted = append(unrouted, id)
		}
	}
	return unrouted, p.portsFailed
}
