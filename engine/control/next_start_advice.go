package control

import (
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
	"orch/engine/volume/operation"
	"orch/engine/volume/place"
	"orch/internal/shellwords"
)

// Advice returns what would let the first task of a service start that waits for a node or a dependency, or "".
func Advice(v state.View, svc *api.Service, now time.Time) string {
	for task := range v.EachTaskOf(svc.Id) {
		if !state.Wanted(task) || task.NodeId != "" {
			continue
		}
		t := newTrial(v, svc, now)
		if next := t.startNeeds(svc); next != nil {
			return next.Advice
		}
		r := t.request(planned{svc, reconcile.Service(v, svc, state.Everywhere, now, nil)}, task)
		if t.awaitsData(r) != nil || t.try(v, r).Node != "" {
			break
		}
		_, advice := t.advise(r)
		return advice
	}
	return ""
}

// withoutData returns the start of a task that would wait for its data.
func (t *trial) withoutData(h *place.Home) *api.NextStart {
	next := &api.NextStart{Node: t.view.Node(h.Node).GetName()}
	if !phrase.IsAboutData(h.Wait) || h.Wait.Code == phrase.AwaitsVolumeOperation("").Code {
		return next // the wait ends by itself
	}
	next.Problem, next.Advice = phrase.Text(h.Wait), "see `orch volume ls`" // these waits name their own commands
	if h.Row != nil {
		if d := volume.Diagnose(t.view, h.Row); d.Problem != "" {
			next.Problem, next.Advice = d.Problem, d.Advice
		}
	}
	return next
}

// advise returns the node that is closest to fitting a request that no node fits, and what to do.
func (t *trial) advise(r schedule.Request) (node, advice string) {
	if h := t.homes[r.Task.Id]; h.IsFixed() {
		move := operation.MoveRequest{Volume: h.Row.Id, From: h.Node}
		if m, err := operation.Move(t.view, move, t.now); err == nil && t.fitsOn(r, m.Operation.GetTarget()) {
			node = t.view.Node(h.Node).GetName()
			target := t.view.Node(m.Operation.GetTarget()).GetName()
			command := "orch volume move " + shellwords.Quote(h.Row.Id) + " " + target
			if len(t.view.Copies(h.Row.Id)) > 1 {
				command += " --node " + node
			}
			return node, "run `" + command + "` to move the volume from " + node + " to " + target
		}
	}
	for _, mayStopOthers := range []bool{false, true} {
		if node, steps := t.shortestRepair(r, mayStopOthers); steps != nil {
			return node, strings.Join(steps, ", then ")
		}
	}
	r.Spec = proto.CloneOf(r.Spec)
	r.Spec.Resources = nil
	if node, steps := t.shortestRepair(r, false); steps != nil {
		return node, strings.Join(steps, ", then ") + ", then make room on " + node +
			" or lower the resources in its playbook"
	}
	if n := t.view.Node(r.Pin); r.IsTied() && spec.RuntimeError(n, r.Spec.Runtime) != "" {
		if advice = "repair node " + n.Name; r.Service.Spec.Mode == api.ModeGlobal {
			advice += ", or do without it: `orch node drain " + n.Name + "`"
		}
		return n.Name, advice
	}
	return "", "repair or add a node that can run it (see `orch node ls`), or change what it needs in its playbook"
}

// fitsOn reports whether a request fits a node, regardless of where its data is. A move only checks that for the tasks
// that use the volume, not for those that have to run near them.
func (t *trial) fitsOn(r schedule.Request, node string) bool {
	r.Pin, r.Loose, r.Fallback = node, false, ""
	return t.try(t.view, r).Node != ""
}

// shortestRepair returns the node whose repair has the fewest steps, and those steps or nil.
func (t *trial) shortestRepair(r schedule.Request, mayStopOthers bool) (node string, best []string) {
	for _, n := range t.view.Nodes() {
		if r.IsTied() && n.Id != r.Pin {
			continue
		}
		if steps := t.repair(n, r, mayStopOthers); len(steps) > 0 && (best == nil || len(steps) < len(best)) {
			if node, best = n.Name, steps; len(best) == 1 {
				break
			}
		}
	}
	return node, best
}

// repair returns the steps after which the scheduler places a request on a node, or nil if it finds none.
func (t *trial) repair(n *api.Node, r schedule.Request, mayStopOthers bool) (steps []string) {
	c := &repaired{View: t.view, node: proto.CloneOf(n)}
	if c.node.Status = api.NodeUp; n.Status != api.NodeUp {
		steps = append(steps, "bring node "+n.Name+" back")
	}
	if n.Availability != api.NodeActive && !r.Tolerant && r.Fallback != n.Id {
		steps = append(steps, "run `orch node activate "+n.Name+"`")
	}
	c.node.Labels = map[string]string{}
	maps.Copy(c.node.Labels, n.Labels)
	for _, text := range r.Service.Spec.GetPlacement().GetConstraints() {
		constraint, _ := spec.ParseConstraint(text) // an invalid one has no label
		if key, value := constraint.Label(); key != "" && !constraint.Holds(c.node) {
			arg := key + "=" + value
			if c.node.Labels[key] = value; value == "" {
				arg = key + "-"
			}
			steps = append(steps, "run `orch node label "+n.Name+" "+shellwords.Quote(arg)+"`")
		}
	}
	r.Pin, r.Loose, r.Tolerant, r.Fallback = n.Id, false, true, ""
	if mayStopOthers {
		c.without = t.rivalsOn(n)
	}
	if len(steps)+len(c.without) == 0 || t.try(c, r).Node == "" {
		return nil
	}
	for _, id := range slices.Clone(c.without) {
		c.without = c.without[1:]
		if t.try(c, r).Node == "" {
			c.without = append(c.without, id)
			steps = append(steps, "make room on "+n.Name+", for example with `orch service scale "+id+"=0`")
		}
	}
	return steps
}

// rivalsOn returns the ids of the services that could be scaled down to make room on a node, oldest task first.
func (t *trial) rivalsOn(n *api.Node) (ids []string) {
	tasks := t.view.TasksOn(n.Id)
	slices.SortStableFunc(tasks, func(a, b *api.Task) int { return a.CreatedAt.AsTime().Compare(b.CreatedAt.AsTime()) })
	for _, task := range tasks {
		svc := t.view.Service(task.ServiceId)
		if state.Live(task) && svc.GetSpec().GetMode() == api.ModeReplicated && !slices.Contains(ids, svc.Id) &&
			!slices.Contains(t.spared, svc.Id) && !t.view.IsReleasing(svc) && // its count would wait for its turn
			schedule.TakesRoom(t.view.Version(task.ServiceId, task.Version).GetTask()) {
			ids = append(ids, task.ServiceId)
		}
	}
	return ids
}

// repaired is a cluster in which one node has changed, and some services take no room.
type repaired struct {
	state.View
	node    *api.Node
	without []string // ids
}

func (c *repaired) Node(id string) *api.Node {
	if id == c.node.Id {
		return c.node
	}
	return c.View.Node(id)
}

func (c *repaired) Nodes() (all []*api.Node) {
	for _, n := range c.View.Nodes() {
		all = append(all, c.Node(n.Id))
	}
	return all
}

func (c *repaired) TasksOn(node string) []*api.Task {
	isGone := func(t *api.Task) bool { return slices.Contains(c.without, t.ServiceId) }
	return slices.DeleteFunc(c.View.TasksOn(node), isGone)
}
