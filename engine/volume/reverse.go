package volume

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// What a choice does besides swapping rows, if it reverses a restore.

// isReversible reports whether a row's restore or recovery only waits for its tasks. They may never become ready on
// that data, so an operator needn't wait for its end to choose another copy.
func isReversible(row *api.Volume) bool {
	return row.Busy() && row.Operation.Committed() && volumeop.Of(row.Operation).Restores
}

// endReversed ends the operation of a rival on all of its rows. The control loop then stops the successors that no
// longer have their data.
func (c choice) endReversed(rival *api.Volume) {
	for _, old := range c.view.BusyVolumes() {
		if old.Operation.Id != rival.Operation.GetId() {
			continue
		}
		op := c.modify(old).Operation
		op.Outcome = api.OutcomeCancelled
		op.ReasonPhrase = phrase.ReversedBy(c.by)
		op.EndedAt = timestamppb.New(c.now)
		op.Wait = nil
		op.Deadline = nil
	}
}

// pauseStopTimeout is how long a database waits for the paused tasks to stop after an undelete.
const pauseStopTimeout = 10 * time.Minute

// chooseAll chooses copies that belong together, and returns a handover for each rival. If their restore has paused
// services, so does this.
func (c choice) chooseAll(rows []*api.Volume) (handovers []handover, err error) {
	c.operation = rows[0].Trash.GetOperation()
	databases := filter(rows, c.isPausedFor)
	c.pauses = c.view.ServicesToPause(databases) // a release may have changed the services since the restore
	for _, row := range rows {
		more, err := c.choose(row)
		if err != nil {
			return nil, err
		}
		handovers = append(handovers, more...)
	}
	for _, h := range handovers { // only now, because choose skips a rival that has been changed
		c.endReversed(h.from)
	}
	if len(c.pauses) == 0 {
		return handovers, nil
	}
	for _, row := range databases {
		if !isNodeUp(c.view, row.NodeId) {
			return nil, refuse(state.InUse, "volume %q is on node %q, which is down, so the whole stack would stop "+
				"and wait for it: bring the node back first; if it is gone for good, recover its volumes as "+
				"`orch doctor` says, and then use `orch volume restore %s --at TIME`",
				row.Id, row.NodeName, row.Stack())
		}
		deadline := timestamppb.New(c.now.Add(pauseStopTimeout))
		c.modify(row).Pause = &api.VolumePause{Services: c.pauses, Stopping: true, Deadline: deadline}
	}
	return handovers, nil
}

// isPausedFor reports whether a copy in the trash has a database that was replaced while its stack was paused.
func (c choice) isPausedFor(row *api.Volume) bool {
	wasReplayed := func(other *api.Volume) bool { return other.Origin.GetReplay() != nil }
	isDatabase := c.view.HistoryOf(row.Id) != nil || slices.ContainsFunc(c.view.Copies(row.Id), wasReplayed)
	return isDatabase && len(row.Trash.GetPauses()) > 0
}
