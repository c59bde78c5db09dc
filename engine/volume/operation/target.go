package operation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// maxListed is for how many nodes a refusal gives the reason.
const maxListed = 5

// chooseTarget returns the node with that id if it can take a group or, for "", the least busy one that can. id is
// never the source, because the caller treats such a move as done.
func chooseTarget(v state.View, g group, id string) (*api.Node, error) {
	want := nodeRequest{required: id, avoided: g.nodesToAvoid(v), demand: demandOfRows(v, g.rows)}
	return firstFit(v, want, func(n *api.Node) error {
		if id == "" && n.Id == g.rows[0].NodeId {
			return errSource
		}
		return checkTarget(v, g, n)
	})
}

// errSource rules out a node without a reason that is worth listing.
var errSource = errors.New("it is the source")

// withAlternative is an obstacle, and how to do without removing it. A list of several nodes only says that once.
type withAlternative struct {
	why         error
	alternative string
}

func (e withAlternative) Error() string { return e.why.Error() + "; " + e.alternative }

// nodeRequest has the ids of the nodes that a request or its data ask for, and the room. All are optional.
type nodeRequest struct {
	required  string   // no other node is tried
	preferred string   // it is tried first
	avoided   []string // they come after the others that have room, even if one of them is preferred
	demand    demand
}

// drawbacks is what speaks against a node that can take some data. The zero value is nothing.
type drawbacks struct {
	shortfall    uint64 // bytes
	isNearlyFull bool
	isAvoided    bool
}

func (want nodeRequest) drawbacksOf(v state.View, n *api.Node) drawbacks {
	return drawbacks{
		shortfall:    want.demand.shortfall(v, n),
		isNearlyFull: hasNearlyFullDisk(n),
		isAvoided:    slices.Contains(want.avoided, n.Id),
	}
}

// isLessThan puts room first: without it the operation fails, while an avoided node is only a risk.
func (d drawbacks) isLessThan(other drawbacks) bool {
	if d.shortfall != other.shortfall {
		return d.shortfall < other.shortfall
	}
	if d.isNearlyFull != other.isNearlyFull {
		return other.isNearlyFull
	}
	return !d.isAvoided && other.isAvoided
}

// firstFit returns a node that check accepts: the required one, or else the one with the least drawbacks. Among equals,
// that is the preferred one, or else the least busy one.
func firstFit(v state.View, want nodeRequest, check func(*api.Node) error) (*api.Node, error) {
	if want.required != "" {
		n := v.Node(want.required)
		if n == nil {
			return nil, fmt.Errorf("there is no node %q; `orch node ls` lists them", want.required)
		}
		return n, check(n)
	}
	var best *api.Node
	var least drawbacks // of best
	if n := v.Node(want.preferred); n != nil && check(n) == nil {
		best = n
		least = want.drawbacksOf(v, n)
	}
	var reasons []string
	var alternative string
	for id := range v.NodesByLoad() {
		if best != nil && least == (drawbacks{}) {
			break // no node can be better
		}
		n := v.Node(id)
		if n == nil {
			continue
		}
		err := check(n)
		if obstacle, ok := errors.AsType[withAlternative](err); ok {
			err = obstacle.why
			alternative = obstacle.alternative
		}
		if errors.Is(err, errSource) {
			continue
		}
		if err != nil {
			reasons = append(reasons, err.Error())
			continue
		}
		if d := want.drawbacksOf(v, n); best == nil || d.isLessThan(least) {
			best = n
			least = d
		}
	}
	if best != nil {
		return best, nil
	}
	if len(reasons) == 0 {
		return nil, errors.New("the cluster has no other node")
	}
	slices.Sort(reasons)
	if more := len(reasons) - maxListed; more > 0 {
		reasons = append(reasons[:maxListed], fmt.Sprintf("and %d more", more))
	}
	if alternative != "" {
		reasons = append(reasons, alternative)
	}
	return nil, fmt.Errorf("no node can take it: %s", strings.Join(reasons, "; "))
}

// checkTarget returns why a node can't take the rows and the tasks of a group from another node, or nil.
func checkTarget(v state.View, g group, n *api.Node) error {
	if err := checkAgent(n); err != nil {
		return err
	}
	if n.Availability != api.NodeActive {
		condition := "paused"
		if n.Availability == api.NodeDrain {
			condition = "drained"
		}
		return fmt.Errorf("node %q is %s; `orch node activate %s` lets it take tasks again", n.Name, condition, n.Name)
	}
	for _, row := range g.rows {
		if err := checkRowFits(v, row, n, g.mayDisplace); err != nil {
			return err
		}
	}
	return checkTasksFit(v, g, n)
}

// checkRowFits returns why a row can't come to a node, or nil. A node can only have one live copy of a volume. With
// mayDisplace, an unused copy there is no obstacle, because the move puts it into the trash (displace.go).
func checkRowFits(v state.View, row *api.Volume, n *api.Node, mayDisplace bool) error {
	for _, other := range liveCopies(v, row.Id) {
		if other.NodeId == n.Id && mayDisplace && isDisplaceable(v, other) {
			continue
		}
		switch {
		case other.NodeId == n.Id && other.Kind == api.VolumeManaged && volume.IsUnused(v, other):
			return fmt.Errorf("node %q has its own copy of %q (nothing uses it: "+
				"`orch volume rm %[2]s --node %[1]s` puts it into the trash)", n.Name, row.Id)
		case other.NodeId == n.Id:
			return fmt.Errorf("node %q has its own copy of %q, which a move never replaces", n.Name, row.Id)
		case other.Busy() && other.Operation.Target == n.Id:
			return fmt.Errorf("node %q is getting another copy of %q", n.Name, row.Id)
		}
	}
	// A folder or an external volume has no stack in its name, so another stack may have its data there.
	if other := usedByOtherStack(v, row, n.Id); other != nil {
		return fmt.Errorf("stack %q uses %s on node %q", other.Stack(), other.Name(), n.Name)
	}
	if row.Kind != api.VolumeFolder && !spec.HasRuntime(n, row.Runtime) { // a folder belongs to the host
		return fmt.Errorf("node %q can't use the runtime %s, which %q needs", n.Name, row.Runtime, row.Id)
	}
	return nil
}

// checkTasksFit returns why the scheduler would not place the tasks of a group on a node, or nil. It is a trial that
// stores nothing. All tasks are placed in one call, so that they have to fit together.
func checkTasksFit(v state.View, g group, n *api.Node) error {
	requests := requestsOfArrivingTasks(v, n)
	arriving := len(requests)
	for _, slot := range g.slots() {
		u := g.users[slot]
		r := u.requestFor(v, n)
		// The names can't be compared if the old node was removed, as they may depend on its name and labels.
		if v.Node(u.task.NodeId) != nil && !slices.EqualFunc(v.TaskData(r.Task), v.TaskData(u.task), sameName) {
			return fmt.Errorf("%s would mount other data on node %q, as its name depends on the node", slot, n.Name)
		}
		requests = append(requests, r)
	}
	for i, d := range schedule.Place(v, requests) {
		if i >= arriving && d.Node == "" {
			return fmt.Errorf("%s can't run there: %s", requests[i].Task.SlotId, phrase.Text(d.Reason))
		}
	}
	return nil
}

// requestsOfArrivingTasks returns the requests for the tasks of the moves and recoveries to a node that have yet to
// prepare them there. The same room would otherwise be promised twice.
func requestsOfArrivingTasks(v state.View, n *api.Node) (requests []schedule.Request) {
	for _, row := range v.BusyVolumes() {
		op := row.Operation
		isArriving := op.Target == n.Id && row.NodeId != n.Id
		isUnprepared := op.Step == api.VolumeCheck || op.Step == api.VolumeRestoring
		if !isArriving || !isUnprepared {
			continue
		}
		if row.Key() != op.Rows[0] {
			continue // all rows of an operation have the same group, which only counts once
		}
		g := groupTiedTo(v, row)
		for _, slot := range g.slots() {
			requests = append(requests, g.users[slot].requestFor(v, n))
		}
	}
	return requests
}

// requestFor returns the request that would place the task of a slot on a node.
func (u *user) requestFor(v state.View, n *api.Node) schedule.Request {
	t := proto.CloneOf(u.task) // a sample on the group's present node; see sampleTasks
	t.NodeId = n.Id
	return schedule.Request{
		Task: t, Service: u.svc, Pin: n.Id,
		Spec:             cmp.Or(v.Version(t.ServiceId, t.Version).GetTask(), u.svc.Spec.Task),
		Stack:            v.Release(u.svc.Stack, u.svc.Release).GetSpec(),
		Networked:        len(v.AttachedTo(t.ServiceId, t.Version)) > 0,
		ExternalNetworks: v.ExternalNetworks(t.ServiceId, t.Version),
	}
}

func sameName(a, b spec.Data) bool { return a.Name == b.Name }
