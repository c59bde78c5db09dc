package endpoints

import (
	"slices"

	"orch/engine/api"
)

// serving returns the test for which of a service's endpoints take new connections: the ready ones or, if there is
// none, the slow ones.
func (t *table) serving(endpoints []*api.Endpoint, node string, local map[string]Local) func(*api.Endpoint) bool {
	hasReady := slices.ContainsFunc(endpoints, func(e *api.Endpoint) bool { return t.isReady(e, node, local) })
	return func(e *api.Endpoint) bool {
		if hasReady {
			return t.isReady(e, node, local)
		}
		// The table lags behind the node's own tasks. One that has just turned slow is still ready there, and one that
		// has just recovered is still slow. Neither may leave the service without a task.
		if l, known := local[e.TaskId]; known && e.NodeId == node {
			servesInTable := e.Slow || isInRotation(e)
			return servesInTable && (l.Slow || l.Ready)
		}
		// Slow is only what the task's node last reported, which says nothing once that node has been down for long.
		isCutOff := e.Unreachable && t.nodes[e.NodeId].GetSuspect()
		return e.Slow && !isCutOff
	}
}

// isReady reports whether a task takes new connections, as far as this node knows.
func (t *table) isReady(e *api.Endpoint, node string, local map[string]Local) bool {
	if !isInRotation(e) {
		return false
	}
	if l, known := local[e.TaskId]; known && e.NodeId == node {
		return l.Ready // the node notices a failing check before the engine does
	}
	return true
}

// servesUnready reports whether the name and the published ports of a service lead to its running tasks, because it has
// serve_unready and no task is ready. Requests for a service with autoscale are held until one is.
func (t *table) servesUnready(service, node string, local map[string]Local) bool {
	s := t.services[service]
	return s.GetServeUnready() && !s.Autoscaled &&
		!slices.ContainsFunc(t.byService[service], func(e *api.Endpoint) bool { return t.isReady(e, node, local) })
}

// isRunning reports whether a task of a service with serve_unready runs and isn't being stopped.
func isRunning(e *api.Endpoint) bool { return e.Unready || e.Slow || isInRotation(e) }

// isInRotation reports whether the engine wants a task to get new connections.
func isInRotation(e *api.Endpoint) bool { return !e.Starting && !e.Draining }

// publishedTargets is like targets, for a published port.
func (t *table) publishedTargets(
	service string, endpoints []*api.Endpoint, p *api.PortSpec, node string, local map[string]Local,
) (all []*api.Target) {
	if !t.servesUnready(service, node, local) {
		return t.targets(endpoints, p, node, local)
	}
	for _, e := range endpoints {
		if target := t.target(e, p, node, local); target != nil && isRunning(e) {
			all = append(all, target)
		}
	}
	return all
}
