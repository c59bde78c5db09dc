package console

import (
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// maxAge is how long a console may stay open.
const maxAge = 24 * time.Hour

// Next returns the command that stops the consoles which are in the way or too old, and deletes the ones that are over.
// The node ends a console with its tunnel. A node that was down removes the deleted ones when it is back.
func Next(v state.View, now time.Time) (due []*api.Command, wake time.Time) {
	c := &api.Changes{}
	for _, t := range v.Consoles() {
		if !state.Live(t) || v.Node(t.NodeId).GetStatus() != api.NodeUp {
			c.DeleteTasks = append(c.DeleteTasks, t.Id)
			continue
		}
		end, why := t.CreatedAt.AsTime().Add(maxAge), obstructs(v, t)
		if !now.Before(end) {
			why = phrase.ConsoleExpired(int(maxAge.Hours()))
		}
		switch {
		case !state.Wanted(t):
		case why != nil:
			c.Change = append(c.Change,
				&api.TaskChange{Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: why})
		case wake.IsZero() || end.Before(wake):
			wake = end
		}
	}
	if len(c.Change)+len(c.DeleteTasks) > 0 {
		due = append(due, &api.Command{Kind: &api.Command_Changes{Changes: c}})
	}
	return due, wake
}

// obstructs returns what a console has to make way for, or nil.
func obstructs(v state.View, t *api.Task) *api.Phrase {
	svc, node := v.Service(t.ServiceId), v.Node(t.NodeId)
	switch {
	case svc.Removed:
		return phrase.ServiceRemoved
	case v.Stack(svc.Stack).GetStopped():
		return phrase.StackStopped
	case node.Availability == api.NodeDrain:
		return phrase.ConsoleDrained(node.Name)
	}
	if id := v.Mismatch(t); id != "" {
		return phrase.ConsoleInWay(id)
	}
	for _, d := range v.TaskData(t) {
		id := api.VolumeID(svc.Stack, d.Name)
		row := v.CopyOn(id, t.NodeId)
		if op := row.GetOperation(); row == nil || op.Halts() && (d.Writes || !volumeop.Of(op).KeepsData) ||
			d.Writes && needsRest(v, row) {
			return phrase.ConsoleInWay(id)
		}
	}
	for _, m := range v.Version(t.ServiceId, t.Version).GetTask().GetMounts() {
		if isSecondWriter(v, svc.Stack, m) {
			return phrase.ConsoleWriter(m.Target)
		}
	}
	return nil
}
