package operation

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume"
)

// The pause of a stack around a replay; see state.Pause. Package reconcile stops and holds the tasks.

// planPause sets the services that the restore of a stack pauses. contents has the order of the rows.
func planPause(v state.View, op *api.VolumeOperation, g group, contents []Content) error {
	var databases []*api.Volume
	for i, row := range g.rows {
		if contents[i].Replay != nil {
			databases = append(databases, row)
		}
	}
	op.Pauses = v.ServicesToPause(databases)
	for _, t := range tasksOf(v, op.Pauses, state.Runs) {
		node := v.Node(t.NodeId)
		closed := volume.WhyClosed(node)
		isTiedToClosedNode := closed != "" && len(v.TaskData(t)) > 0
		if isTiedToClosedNode && g.users[t.SlotId] == nil { // only the operation's own slots may start there
			return cannot("restore", databases[0].Id, fmt.Errorf("%s has to stop, and couldn't start again on the "+
				"%s node %q: run `orch node activate %[3]s` first", t.SlotId, closed, node.Name))
		}
	}
	return nil
}

// tasksOf returns the tasks of some services that match.
func tasksOf(v state.View, services []string, matches func(*api.Task) bool) (all []*api.Task) {
	for _, id := range services {
		for t := range v.EachTaskOf(id) {
			if matches(t) {
				all = append(all, t)
			}
		}
	}
	return all
}

// havePausedTasksStopped reports whether the tasks of some services have ended. One that is out of reach only has to
// have got the order, or it would go on when its node is back.
func havePausedTasksStopped(v state.View, services []string) bool {
	isLeft := func(t *api.Task) bool { return v.IsStoppable(t) || (state.MayRun(t) && state.Wanted(t)) }
	return len(tasksOf(v, services, isLeft)) == 0
}

// runningJobs returns the tasks of a stack's jobs that a pause has to wait for.
func runningJobs(v state.View, stack string) []*api.Task {
	var jobs []string
	for _, svc := range v.ServicesOf(stack) {
		if svc.Spec.Mode == api.ModeJob {
			jobs = append(jobs, svc.Id)
		}
	}
	return tasksOf(v, jobs, v.IsStoppable)
}

// holdClients keeps the services paused beyond the commit, if a row is a database's.
func (r *runner) holdClients(row *api.Volume) {
	if op := row.Operation; op.Replay != nil && len(op.Pauses) > 0 {
		row.Pause = startingPause(op.Pauses, r.now)
	}
}

func startingPause(services []string, now time.Time) *api.VolumePause {
	return &api.VolumePause{Services: services, Deadline: timestamppb.New(now.Add(startTimeout))}
}

// advancePause returns a row with the next state of its pause. If that stays as it is, it returns nil, and when to look
// again.
func advancePause(v state.View, row *api.Volume, now time.Time) (changed *api.Volume, wake time.Time) {
	pause := row.Pause
	var next *api.VolumePause
	end := pause.Deadline.AsTime()
	if pause.Stopping {
		next = startingPause(pause.Services, now)
		if havePausedTasksStopped(v, pause.Services) && len(runningJobs(v, row.Stack())) == 0 {
			end = now
		}
	} else {
		end = whenClientsMayStart(v, row, now)
	}
	if end.IsZero() || now.Before(end) {
		return nil, end
	}
	changed = proto.CloneOf(row)
	changed.Pause = next
	return changed, time.Time{}
}

// announceTime is how long a server must have run for its peers to have heard of its new data.
const announceTime = time.Minute

// whenClientsMayStart returns when the pause of a row ends if nothing changes, or zero if it doesn't.
func whenClientsMayStart(v state.View, row *api.Volume, now time.Time) time.Time {
	end := now
	for _, svc := range v.ServicesOf(row.Stack()) {
		if !v.IsServerOf(svc, row) || state.IsAsleep(svc) || state.Replicas(svc) == 0 {
			continue
		}
		server := state.Latest(tasksOf(v, []string{svc.Id}, func(t *api.Task) bool {
			return state.Runs(t) && v.Writes(t, row) && v.MismatchedVolume(t) == ""
		}))
		if state.Ready(server) {
			continue
		}
		limits := []time.Time{end, row.Pause.Deadline.AsTime()}
		// Until this server has run, its peers may serve the replaced data. What clients wrote there would be lost.
		if state.Replicas(svc) > 1 {
			started := server.GetStatus().GetStartedAt()
			if started == nil {
				return time.Time{}
			}
			limits = append(limits, started.AsTime().Add(announceTime))
		}
		end = slices.MaxFunc(limits, time.Time.Compare)
	}
	return end
}

// unreadyPausedTasks returns the newest task of each paused slot that has yet to come back after the commit.
func (r *runner) unreadyPausedTasks() (all []*api.Task) {
	if r.view.Stack(r.rows[0].Stack()).GetStopped() {
		return nil
	}
	for _, id := range r.op.Pauses {
		for slot, tasks := range r.view.SlotTasks(id) {
			t := state.Latest(tasks)
			isOut := t != nil && !slices.ContainsFunc(tasks, state.Serving)
			if isOut && state.IsRegular(slot) && r.isExpectedBack(t) {
				all = append(all, t)
			}
		}
	}
	return all
}

// isExpectedBack reports whether the slot of a paused task should serve again, given its newest task.
func (r *runner) isExpectedBack(t *api.Task) bool {
	node := r.view.Node(lastNode(r.view, t.SlotId))
	isTied := len(r.view.DataOf(t.ServiceId, t.Version)) > 0 ||
		r.view.Service(t.ServiceId).GetSpec().GetMode() == api.ModeGlobal
	if isTied && node.GetStatus() != api.NodeUp {
		return false // a database can be restored while the node of a standby is down
	}
	switch t.Status.GetState() {
	case api.TaskState_TASK_STATE_COMPLETE:
		return false // it has done its work
	case api.TaskState_TASK_STATE_FAILED: // its restart policy may have given it up before the restore
		return t.Status.StateSince.AsTime().After(r.op.StartedAt.AsTime())
	}
	return true
}
