package simulate

import "orch/engine/api"

// This file has what can happen to the session between an agent and the leader.

// RestartAgent lets the agent of a node forget its orders and its work on volumes. Its tasks run on.
func (w *World) RestartAgent(name string) {
	a := w.agents[w.nodeID(name)]
	a.volumes.orders = nil
	a.volumes.transfers = nil
	a.backups = backupWorker{}
	a.reconnect(w)
}

// Reboot ends the tasks of a node without warning, and restarts its agent.
func (w *World) Reboot(name string) {
	a := w.agents[w.nodeID(name)]
	for id, st := range a.actual {
		if hasProcess(st.State) {
			a.actual[id] = w.withState(st, api.TaskState_TASK_STATE_FAILED, "its host was restarted")
		}
	}
	a.mounts = nil // the tasks make no last write
	w.RestartAgent(name)
}

// Disconnect cuts a node off before the leader notices; NodeDown is when it does. NodeUp ends either.
func (w *World) Disconnect(name string) { w.agents[w.nodeID(name)].isDisconnected = true }

// reconnect starts a new session: what was on its way is lost, and the agent gets its orders again.
func (a *agent) reconnect(w *World) {
	a.volumes.unsent = nil
	a.volumes.lastDelivered = nil
	a.volumes.needsOrders = true
	w.needsTurn[a.nodeID] = true
}

// requeueReports has the leader evaluate the nodes' last reports again when the world next settles, as it does once a
// node is down or removed. Its host may have joined again under a new id, and reported the same volumes.
func (w *World) requeueReports() {
	for _, a := range w.agents {
		if a.volumes.lastDelivered != nil && len(a.volumes.unsent) == 0 { // otherwise a newer report is on its way
			a.volumes.unsent = append(a.volumes.unsent, a.volumes.lastDelivered)
			w.needsTurn[a.nodeID] = true
		}
	}
}

// DelayReports keeps a node's reports of volumes from the leader, or delivers them in their order.
func (w *World) DelayReports(name string, delay bool) {
	a := w.agents[w.nodeID(name)]
	a.volumes.delaysReports = delay
	w.needsTurn[a.nodeID] = true
}

// RepeatReport gives the leader a node's last report of volumes again.
func (w *World) RepeatReport(name string) (err error) {
	if a := w.agents[w.nodeID(name)]; !a.isDisconnected && a.volumes.lastDelivered != nil {
		_, err = w.observe(a.nodeID, a.volumes.lastDelivered)
	}
	return err
}
