package transfer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// stepID identifies a step of an operation, or one pass of the step copy.
type stepID struct {
	operation string
	seq       uint64
	step      string
}

func stepOf(v *api.Volume) stepID {
	return stepID{v.Operation.GetId(), v.Operation.GetSeq(), v.Operation.GetStep()}
}

func (id stepID) String() string { return fmt.Sprint(id.operation, " ", id.seq, " ", id.step) }

// allowed returns an error unless a row is at the step.
func (id stepID) allowed(orders *api.VolumeOrders) error {
	if id.rows(orders) == nil {
		return errMovedOn
	}
	return nil
}

// rows returns the rows that are at the step.
func (id stepID) rows(orders *api.VolumeOrders) (all []*api.Volume) {
	for _, v := range orders.GetVolumes() {
		if v.Busy() && stepOf(v) == id {
			all = append(all, v)
		}
	}
	return all
}

// stepsOf returns the steps in which a node has work to do as the target.
func stepsOf(orders *api.VolumeOrders, node string) map[string]*activity {
	all := map[string]*activity{}
	for _, v := range orders.GetVolumes() {
		if v.Busy() && v.Operation.Target == node && hasWorkForTarget(v) {
			id := stepOf(v)
			s := &step{name: id.step, rows: id.rows(orders), uploads: make(chan *upload)}
			all[id.String()] = &activity{Step: s, Allowed: id.allowed, Group: awaited}
		}
	}
	return all
}

// hasWorkForTarget reports whether this package has something to do in the current step of a row's operation.
func hasWorkForTarget(v *api.Volume) bool {
	op := v.Operation
	kind := volumeop.Of(op)
	bringsData := kind.Transfers || kind.Has(api.VolumeReceive)
	if op.Run != "" || !bringsData {
		return false // Package backup does the work of runs, and of the other kinds.
	}
	if op.Step == api.VolumePrepare {
		// The only work is to hold the claim's lease. A managed volume needs none, as it is purged after a failure.
		return v.Kind != api.VolumeManaged
	}
	return isServed(op.Step) || op.Step == api.VolumeReceive
}

// isServed reports whether the target of a move sends requests to the source in a step.
func isServed(step string) bool {
	return step == api.VolumeCheck || step == api.VolumeCopy || step == api.VolumeLastPass
}

// rowOf returns the row with a key, or nil.
func rowOf(orders *api.VolumeOrders, key string) *api.Volume {
	for _, v := range orders.GetVolumes() {
		if v.Key() == key {
			return v
		}
	}
	return nil
}

var errMovedOn = errors.New("the operation was canceled or has failed; `orch events` shows why")

// servable returns the row that a peer requests of a node, or why the node's orders don't allow that.
func servable(orders *api.VolumeOrders, node, peer string, r request) (*api.Volume, error) {
	v := rowOf(orders, r.Key)
	op := v.GetOperation()
	isSource := v.Busy() && v.NodeId == node && volumeop.Of(op).Transfers
	switch {
	case !isSource || op.Id != r.Operation || op.Target != peer:
		return nil, errors.New("it has no order to send this volume to this node")
	case !isServed(r.Step):
		return nil, fmt.Errorf("it sends nothing in step %q", r.Step)
	case stepOf(v) != r.step():
		return nil, fmt.Errorf("its orders are at step %s (%d), not at %s (%d)", op.Step, op.Seq, r.Step, r.Seq)
	}
	return v, nil
}

// checkRetained returns an error if an export must end because its data may be deleted. original is the row as it was
// when the export began. A move alone doesn't end it: that leaves a managed volume's data in this node's trash, and a
// folder or an external volume where it is.
func checkRetained(orders *api.VolumeOrders, node string, original *api.Volume) error {
	if original.GetNodeId() != node {
		return errors.New("it is no longer on this node")
	}
	if original.Kind != api.VolumeManaged {
		return nil
	}
	for _, v := range orders.GetVolumes() {
		isSameCopy := v.Id == original.Id && v.NodeId == node && v.Generation == original.Generation
		if isSameCopy && !v.Trash.GetPurge() {
			return nil
		}
	}
	return errors.New("it is being purged")
}

func isInside(path, outer string) bool { return strings.HasPrefix(path, outer+"/") }

// isNested reports whether a folder is inside another folder of the move.
func isNested(v *api.Volume, others []*api.Volume) bool {
	return v.Kind == api.VolumeFolder && slices.ContainsFunc(others, func(o *api.Volume) bool {
		return o.Kind == api.VolumeFolder && isInside(v.Name(), o.Name())
	})
}

// writer returns the id of a task that may write to a row's present generation, or "".
func writer(tasks []*task.Task, v *api.Volume) string {
	if i := slices.IndexFunc(tasks, func(t *task.Task) bool { return t.MayWrite(v) }); i >= 0 {
		return tasks[i].ID
	}
	return ""
}

// occupant returns a row whose data on a node would be overwritten by moving v there, or nil. That row has the same
// external volume, the same folder, or a folder inside it, and is on the node or being moved there by another
// operation.
func occupant(orders *api.VolumeOrders, node string, v *api.Volume) *api.Volume {
	for _, o := range orders.GetVolumes() {
		isHere := o.NodeId == node && !o.InTrash()
		isArriving := o.Busy() && o.Operation.Target == node
		if !isHere && !isArriving {
			continue
		}
		isOfSameMove := o.Operation.GetId() == v.Operation.Id
		overlaps := o.Kind == v.Kind && (o.Name() == v.Name() || isInside(o.Name(), v.Name()))
		if overlaps && !isOfSameMove {
			return o
		}
	}
	return nil
}

// verdict is what becomes of the folder that an operation has claimed.
type verdict int

const (
	pending verdict = iota // the operation isn't committed yet
	keep                   // a row accounts for it
	undo                   // the operation has failed
)

// judge returns what becomes of the folder that a row's operation has claimed on a node.
func judge(orders *api.VolumeOrders, node string, claimed *api.Volume) verdict {
	v := rowOf(orders, claimed.Key())
	if v.Busy() && v.Operation.Id == claimed.Operation.Id && !v.Operation.Committed() {
		return pending
	}
	// The generation of a failed operation has a row in the trash, so the keeper purges it.
	if claimed.Kind == api.VolumeManaged {
		return keep
	}
	for _, o := range orders.GetVolumes() {
		if o.Id != claimed.Id || o.NodeId != node {
			continue
		}
		// If the claimed row is on this node, the move was committed, even if the row is in the trash by now.
		if o == v || !o.InTrash() {
			return keep
		}
	}
	return undo
}
