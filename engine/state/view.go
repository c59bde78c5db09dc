package state

import (
	"iter"
	"slices"
	"sync/atomic"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/rows"
)

// View is the state at one moment. Lists are in the order of their ids. The zero index is the state
// before the first entry.
type View struct {
	db    *rows.DB
	index uint64
}

// Index returns the index of the newest log entry that the view includes.
func (v View) Index() uint64 { return v.index }

// Metered returns a view that adds the rows that are read from it to a counter.
func (v View) Metered(reads *atomic.Int64) View { return View{v.db.Metered(reads), v.index} }

// Cluster returns the cluster, or nil before it was created.
func (v View) Cluster() *api.Cluster { return get[*api.Cluster](v, clusterTable, "cluster") }

// Node returns a node by its id, or nil.
func (v View) Node(id string) *api.Node { return get[*api.Node](v, nodeTable, id) }

// NodeNamed returns a node by its name, or nil.
func (v View) NodeNamed(name string) *api.Node {
	if all := find[*api.Node](v, nodesByName, name); len(all) > 0 {
		return all[0]
	}
	return nil
}

// NodeFinder returns a function like Node for one goroutine, which is faster for nodes that it has returned before.
func (v View) NodeFinder() func(id string) *api.Node {
	known := map[string]*api.Node{}
	return func(id string) *api.Node {
		n, ok := known[id]
		if !ok {
			n = v.Node(id)
			known[id] = n
		}
		return n
	}
}

// Nodes returns all nodes.
func (v View) Nodes() []*api.Node { return list[*api.Node](v, nodeTable, "") }

// Engines returns the nodes that have the role engine.
func (v View) Engines() []*api.Node { return find[*api.Node](v, nodesByRole, api.RoleEngine) }

// NodesWithClosedPorts returns the nodes that cannot listen on a published port.
func (v View) NodesWithClosedPorts() []*api.Node {
	return find[*api.Node](v, nodesWithClosedPorts, marked)
}

// NodesDown returns the number of nodes that are down.
func (v View) NodesDown() int { return v.db.Count(nodesByStatus, api.NodeDown) }

// Size returns the numbers of nodes and tasks.
func (v View) Size() (nodes, tasks int) { return v.db.Len(nodeTable), v.db.Len(taskTable) }

// Stack returns a stack by its name, or nil.
func (v View) Stack(name string) *api.Stack { return get[*api.Stack](v, stackTable, name) }

// Stacks returns all stacks.
func (v View) Stacks() []*api.Stack { return list[*api.Stack](v, stackTable, "") }

// RemovedStacks returns the stacks that are being removed.
func (v View) RemovedStacks() []*api.Stack { return find[*api.Stack](v, removedStacks, marked) }

// OpenReleases returns the releases of all stacks that are in progress or queued.
func (v View) OpenReleases() []*api.Release { return find[*api.Release](v, openReleases, marked) }

// Release returns a release of a stack by its number, or nil.
func (v View) Release(stack string, number uint64) *api.Release {
	return get[*api.Release](v, releaseTable, releaseID(stack, number))
}

// Releases returns a stack's kept releases, oldest first.
func (v View) Releases(stack string) []*api.Release {
	return list[*api.Release](v, releaseTable, stack+":")
}

// Service returns a service by its id, or nil.
func (v View) Service(id string) *api.Service { return get[*api.Service](v, serviceTable, id) }

// Services returns the services of all stacks.
func (v View) Services() []*api.Service {
	return list[*api.Service](v, serviceTable, "")
}

// ServicesOf returns the services of a stack.
func (v View) ServicesOf(stack string) []*api.Service {
	return list[*api.Service](v, serviceTable, stack+"/")
}

// HasServices reports whether a stack has any service.
func (v View) HasServices(stack string) bool { return exists(v.db.Prefix(serviceTable, stack+"/")) }

// GlobalServices returns the services that want a task on each node.
func (v View) GlobalServices() []*api.Service {
	return find[*api.Service](v, servicesByMode, api.ModeGlobal)
}

// RoutedServices returns the services that have routes, or DroppedRoutes.
func (v View) RoutedServices() []*api.Service {
	return find[*api.Service](v, servicesByFeature, withRoutes)
}

// AlertingServices returns the services with alerts that are declared or raised.
func (v View) AlertingServices() []*api.Service {
	return find[*api.Service](v, servicesByFeature, withAlerts)
}

// FunctionsOf returns the release whose bundle has the Starlark functions of a service's alerts and scaling policy, or
// nil. svc may be nil. A release that only edits these functions has no step for the service, so the row still names
// that release after its rollback. The stable release counts then.
func (v View) FunctionsOf(svc *api.Service) *api.Release {
	r := v.Release(svc.GetStack(), svc.GetRelease())
	stable := v.Release(svc.GetStack(), svc.GetStableRelease())
	if r.GetOutcome() == api.OutcomeRolledBack && stable != nil {
		return stable
	}
	return r
}

// Needs returns the ids of the services that svc depends on or runs near, in any stack.
func Needs(svc *api.Service) (ids []string) {
	for _, name := range spec.Needs(svc.GetSpec()) {
		ids = append(ids, spec.ServiceID(svc.Stack, name))
	}
	return ids
}

// Needing returns the services that depend on a service or run near it.
func (v View) Needing(service string) []*api.Service {
	return find[*api.Service](v, servicesByNeed, service)
}

// Version returns a version of a service by its hash, or nil.
func (v View) Version(service, hash string) *api.Version {
	return get[*api.Version](v, versionTable, VersionID(service, hash))
}

func (v View) versionsOf(service string) []*api.Version {
	return list[*api.Version](v, versionTable, service+"@")
}

// hasVersion reports whether any version of a service meets a condition. If none does, neither does any of its tasks,
// and there are far fewer versions to read.
func (v View) hasVersion(service string, meets func(*api.TaskSpec) bool) bool {
	return slices.ContainsFunc(v.versionsOf(service), func(version *api.Version) bool { return meets(version.Task) })
}

// Slot returns a slot by its id, or nil.
func (v View) Slot(id string) *api.Slot { return get[*api.Slot](v, slotTable, id) }

// SlotsOf returns the slots of a service, also those that are no longer wanted.
func (v View) SlotsOf(service string) []*api.Slot {
	return list[*api.Slot](v, slotTable, SlotID(service, ""))
}

// Task returns a task by its id, or nil.
func (v View) Task(id string) *api.Task { return get[*api.Task](v, taskTable, id) }

// Tasks returns all tasks, also those that have ended.
func (v View) Tasks() []*api.Task { return list[*api.Task](v, taskTable, "") }

// TasksOf returns the tasks of a service.
func (v View) TasksOf(service string) []*api.Task {
	return list[*api.Task](v, taskTable, SlotID(service, ""))
}

// EachTaskOf is like TasksOf for callers that may not need all.
func (v View) EachTaskOf(service string) iter.Seq[*api.Task] {
	return func(yield func(*api.Task) bool) {
		v.db.Prefix(taskTable, SlotID(service, ""))(func(row any) bool { return yield(row.(*api.Task)) })
	}
}

// TasksOn returns the tasks of a node.
func (v View) TasksOn(node string) []*api.Task {
	return find[*api.Task](v, tasksByNode, node)
}

// TaskIDsOn returns the ids of the tasks of a node.
func (v View) TaskIDsOn(node string) iter.Seq[string] { return v.db.IDs(tasksByNode, node) }

// OpenRollouts returns the rollouts that are in progress.
func (v View) OpenRollouts() []*api.Rollout { return find[*api.Rollout](v, rolloutsByOutcome, "") }

// Rollout returns a rollout by its id, or nil.
func (v View) Rollout(id string) *api.Rollout { return get[*api.Rollout](v, rolloutTable, id) }

// RolloutsOf returns the kept rollouts of a service.
func (v View) RolloutsOf(service string) []*api.Rollout {
	return list[*api.Rollout](v, rolloutTable, service+"~")
}

// Secret returns a secret's value by its id, or nil.
func (v View) Secret(id string) *api.SecretValue { return get[*api.SecretValue](v, secretTable, id) }

// Secrets returns the values of all secrets.
func (v View) Secrets() []*api.SecretValue {
	return list[*api.SecretValue](v, secretTable, "")
}

// Bundle returns a bundle by its hash, or nil.
func (v View) Bundle(hash string) *api.Bundle { return get[*api.Bundle](v, bundleTable, hash) }

func (v View) bundles() []*api.Bundle {
	return list[*api.Bundle](v, bundleTable, "")
}

// Token returns a join token by its id, or nil.
func (v View) Token(id string) *api.JoinToken { return get[*api.JoinToken](v, tokenTable, id) }

// Tokens returns all join tokens.
func (v View) Tokens() []*api.JoinToken {
	return list[*api.JoinToken](v, tokenTable, "")
}

// Operator returns an operator by name, or nil.
func (v View) Operator(name string) *api.Operator { return get[*api.Operator](v, operatorTable, name) }

// Operators returns all operators.
func (v View) Operators() []*api.Operator {
	return list[*api.Operator](v, operatorTable, "")
}

// get returns the row with an id, or nil.
func get[T any](v View, table *rows.Table, id string) T {
	row, _ := v.db.Get(table, id).(T)
	return row
}

// list returns the rows whose ids start with a prefix.
func list[T any](v View, table *rows.Table, prefix string) []T {
	return collect[T](v.db.Prefix(table, prefix))
}

// find returns the rows that have a key in an index.
func find[T any](v View, index *rows.Index, key string) []T { return collect[T](v.db.Find(index, key)) }

func collect[T any](found iter.Seq[any]) (all []T) {
	for row := range found {
		all = append(all, row.(T))
	}
	return all
}

func exists[T any](found iter.Seq[T]) bool {
	for range found {
		return true
	}
	return false
}
