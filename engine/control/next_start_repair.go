package control

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/shellwords"
)

// A repair is a list of steps by which an operator can make a node fit a task. It is tried on a copy of the node.
//
// The result is only advice, such as "bring node a back, then run `orch node label a disk=ssd`".

// repairScope is what a repair may change.
type repairScope int

const (
	onlyTheNode       repairScope = iota // bring it back, activate it, or label it
	alsoOtherServices                    // also scale other services down to make room
)

// shortestRepair returns the name of the node whose repair has the fewest steps, and those steps or nil.
func (t *trial) shortestRepair(r schedule.Request, scope repairScope) (node string, best []string) {
	for _, n := range t.view.Nodes() {
		if r.IsTied() && n.Id != r.Pin {
			continue
		}
		steps := t.repair(n, r, scope)
		if len(steps) == 1 {
			return n.Name, steps // none is shorter
		}
		if len(steps) > 0 && (best == nil || len(steps) < len(best)) {
			node, best = n.Name, steps
		}
	}
	return node, best
}

// repair returns the steps after which the scheduler places a request on a node, or nil if it finds none.
func (t *trial) repair(n *api.Node, r schedule.Request, scope repairScope) (steps []string) {
	cluster := &repairedCluster{View: t.view, node: proto.CloneOf(n)}
	if n.Status != api.NodeUp {
		cluster.node.Status = api.NodeUp
		steps = append(steps, "bring node "+n.Name+" back")
	}
	// Some requests accept a paused or drained node, as when a service wakes where it fell asleep. The copy needn't be
	// activated, as pinTo below accepts it anyway.
	toleratesInactive := (r.AcceptsInactive && r.Pin == n.Id) || r.FallbackNode == n.Id
	if n.Availability != api.NodeActive && !toleratesInactive {
		steps = append(steps, "run `orch node activate "+n.Name+"`")
	}
	steps = append(steps, relabel(cluster.node, r.Service.Spec.GetPlacement().GetConstraints())...)
	if scope == alsoOtherServices {
		cluster.without = t.scalableOn(n)
	}
	if len(steps) == 0 && len(cluster.without) == 0 {
		return nil // there is nothing to change
	}
	r = pinTo(n.Id, r)
	if t.try(cluster, r).Node == "" {
		return nil
	}
	for _, id := range t.mustMakeRoom(cluster, r) {
		steps = append(steps, "make room on "+n.Name+", for example with `orch service scale "+id+"=0`")
	}
	return steps
}

// relabel changes the labels of a node to meet the constraints that are about labels, and returns the steps for that.
func relabel(n *api.Node, constraints []string) (steps []string) {
	if n.Labels == nil {
		n.Labels = map[string]string{}
	}
	for _, text := range constraints {
		constraint, _ := spec.ParseConstraint(text) // an invalid one has no label
		key, value := constraint.Label()
		if key == "" || constraint.Holds(n) {
			continue
		}
		n.Labels[key] = value
		arg := key + "=" + value
		if value == "" {
			arg = key + "-" // this removes the label
		}
		steps = append(steps, "run `orch node label "+n.Name+" "+shellwords.Quote(arg)+"`")
	}
	return steps
}

// mustMakeRoom returns which of the services that a cluster leaves out really have to go for a request to fit. It puts
// one after the other back, and leaves it in if the request still fits.
func (t *trial) mustMakeRoom(cluster *repairedCluster, r schedule.Request) (ids []string) {
	candidates := cluster.without
	for i, id := range candidates {
		cluster.without = slices.Concat(ids, candidates[i+1:])
		if t.try(cluster, r).Node == "" {
			ids = append(ids, id)
		}
	}
	return ids
}

// scalableOn returns the ids of the services that could be scaled down to make room on a node, oldest task first.
func (t *trial) scalableOn(n *api.Node) (ids []string) {
	tasks := t.view.TasksOn(n.Id)
	slices.SortStableFunc(tasks, func(a, b *api.Task) int { return a.CreatedAt.AsTime().Compare(b.CreatedAt.AsTime()) })
	for _, task := range tasks {
		if state.Live(task) && !slices.Contains(ids, task.ServiceId) && t.couldMakeRoom(task) {
			ids = append(ids, task.ServiceId)
		}
	}
	return ids
}

// couldMakeRoom reports whether scaling down the service of a task is an option, and would free anything.
func (t *trial) couldMakeRoom(task *api.Task) bool {
	svc := t.view.Service(task.ServiceId)
	// The service that is to start is protected, and so are all that it needs.
	if svc.GetSpec().GetMode() != api.ModeReplicated || slices.Contains(t.protected, svc.Id) {
		return false
	}
	if t.view.IsReleasing(svc) {
		return false // a new count would wait for its turn
	}
	return schedule.TakesRoom(t.view.Version(task.ServiceId, task.Version).GetTask())
}

// repairedCluster is a cluster in which one node has changed, and some services take no room.
type repairedCluster struct {
	state.View
	node    *api.Node
	without []string // ids of those services
}

func (c *repairedCluster) Node(id string) *api.Node {
	if id == c.node.Id {
		return c.node
	}
	return c.View.Node(id)
}

func (c *repairedCluster) Nodes() (all []*api.Node) {
	for _, n := range c.View.Nodes() {
		all = append(all, c.Node(n.Id))
	}
	return all
}

func (c *repairedCluster) TasksOn(node string) []*api.Task {
	isGone := func(t *api.Task) bool { return slices.Contains(c.without, t.ServiceId) }
	return slices.DeleteFunc(c.View.TasksOn(node), isGone)
}
