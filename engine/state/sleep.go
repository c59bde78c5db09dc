package state

import (
	"slices"

	"orch/engine/api"
)

// recordsSleepNode is the command set since which a service that falls asleep records where it ran.
const recordsSleepNode = 12

func isSleep(c *api.ScaleChange) bool {
	return c.To == 0 && (c.Kind == api.ScaleSleep || c.Kind == api.ScalePolicy)
}

// noteSleepNode records where a service ran in the change that puts it to sleep, since its tasks will be deleted. It
// may then wake on that node even if the node is paused or drained (engine/control/sleep.go).
func (w *writer) noteSleepNode(svc *api.Service, c *api.ScaleChange) {
	if w.set < recordsSleepNode || !isSleep(c) {
		return
	}
	for t := range w.EachTaskOf(svc.Id) {
		if Wanted(t) && t.NodeId != "" {
			c.NodeId = t.NodeId
			return
		}
	}
}

// LastSleep returns the change with which a service last fell asleep, and the one that then woke it. Either may be nil.
func LastSleep(svc *api.Service) (sleep, wake *api.ScaleChange) {
	// A service that has become global or a job still has its changes, for a rollback. But it has no slot to wake with.
	if svc.GetSpec().GetMode() != api.ModeReplicated {
		return nil, nil
	}
	for _, c := range slices.Backward(svc.GetScale().GetChanges()) {
		if isSleep(c) {
			return c, wake
		}
		if c.To > 0 {
			wake = c // the loop goes backward, so the earliest one remains
		}
	}
	return nil, nil
}

// PlacedSince returns the tasks of a service that have a node, except for what is left from before a sleep.
func (v View) PlacedSince(service string, sleep *api.ScaleChange) []*api.Task {
	return slices.DeleteFunc(v.TasksOf(service), func(t *api.Task) bool {
		if t.NodeId == "" {
			return true
		}
		isLeftOver := !Wanted(t) && !t.CreatedAt.AsTime().After(sleep.At.AsTime())
		return isLeftOver
	})
}
