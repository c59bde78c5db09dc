package console

import (
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// maxAge is how long a console may stay open.
const maxAge = 24 * time.Hour

// downTimeout is how long the node of a console may count as down. One that is merely slow to find a new leader still
// has its tunnels.
const downTimeout = 30 * time.Second

// Next returns the command that stops the consoles which are in the way or too old, and deletes the ones that are over.
// The node ends a console with its tunnel. A node that was down removes the deleted ones when it is back.
func Next(v state.View, now time.Time) (due []*api.Command, wake time.Time) {
	c := &api.Changes{}
	for _, t := range v.Consoles() {
		n := v.Node(t.NodeId)
		if !state.Live(t) || n == nil {
			c.DeleteTasks = append(c.DeleteTasks, t.Id)
			continue
		}
		if n.Status != api.NodeUp {
			lostAt := n.StatusSince.AsTime().Add(downTimeout)
			if !now.Before(lostAt) {
				c.DeleteTasks = append(c.DeleteTasks, t.Id)
				continue
			}
			wake = span.Earlier(wake, lostAt)
		}
		why := whyInTheWay(v, t)
		if expiresAt := t.CreatedAt.AsTime().Add(maxAge); now.Before(expiresAt) {
			wake = span.Earlier(wake, expiresAt)
		} else {
			why = phrase.ConsoleExpired(int(maxAge.Hours()))
		}
		if why != nil && state.Wanted(t) {
			c.Change = append(c.Change,
				&api.TaskChange{Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: why})
		}
	}
	if len(c.Change)+len(c.DeleteTasks) > 0 {
		due = append(due, &api.Command{Kind: &api.Command_Changes{Changes: c}})
	}
	return due, wake
}

// whyInTheWay returns what a console has to make way for, or nil.
func whyInTheWay(v state.View, t *api.Task) *api.Phrase {
	// Neither is nil: a service's row stays while it has consoles, and Next has checked the node.
	svc, node := v.Service(t.ServiceId), v.Node(t.NodeId)
	switch {
	case svc.Removed:
		return phrase.ServiceRemoved
	case v.Stack(svc.Stack).GetStopped():
		return phrase.StackStopped
	case node.Availability == api.NodeDrain:
		return phrase.ConsoleDrained(node.Name)
	}
	if id := v.MismatchedVolume(t); id != "" { // its data is no longer the current one
		return phrase.ConsoleInWay(id)
	}
	for _, d := range v.TaskData(t) {
		id := api.VolumeID(svc.Stack, d.Name)
		if mustUnmount(v, v.CopyOn(id, t.NodeId), d) {
			return phrase.ConsoleInWay(id)
		}
	}
	// The mounts were safe when the console opened, but a release may have made one of them exclusive since.
	for _, m := range v.Version(t.ServiceId, t.Version).GetTask().GetMounts() {
		if isSecondWriter(v, svc.Stack, m) {
			return phrase.ConsoleWriter(m.Target)
		}
	}
	return nil
}

// mustUnmount reports whether a console has to let go of data that it has mounted. row is the copy on its node, or nil.
// An operation halts during its steps in which no task may run on the volume.
func mustUnmount(v state.View, row *api.Volume, d spec.Data) bool {
	if row == nil {
		return true
	}
	op := row.GetOperation()
	if d.Writes {
		return op.Halts() || mayAwaitSnapshot(v, row) // a release may be waiting to take or restore a snapshot
	}
	// A reader may stay during an operation that leaves the data as it is, such as a backup.
	return op.Halts() && !volumeop.Of(op).KeepsData
}
