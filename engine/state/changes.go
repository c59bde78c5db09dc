package state

import "orch/engine/api"

// applyChanges applies a batch of the control loop. The batch was planned on an earlier view, so an operator's command
// may have removed some of its rows meanwhile. Those changes are skipped, and the loop's next pass sees that. Only a
// stale change of volumes or backups refuses the whole batch.
//
// Each part sees the writes of the parts before it, so their order must not change. In particular, a new task needs the
// rows of its volumes (see mayStart) and its slot, which a rollout may have just created. A release that ends looks at
// the outcomes of its rollouts. Deletions come last.
func (w *writer) applyChanges(c *api.Changes) error {
	if c == nil {
		return refuse(Invalid, "there are no changes")
	}
	if c.Volumes != nil {
		if err := w.changeVolumes(c.Volumes); err != nil {
			return err
		}
	}
	if c.Backups != nil {
		if err := w.changeBackups(c.Backups); err != nil {
			return err
		}
	}
	// This is only a hint for allocations. A new task takes two writes, because its slot counts the attempts.
	w.txn.Grow(len(c.PutSlots) + 2*len(c.Create) + len(c.Change) + len(c.DeleteTasks) + len(c.DeleteSlots))
	for _, s := range c.PutSlots {
		if s.GetId() != "" && w.Service(s.ServiceId) != nil {
			w.put(slotTable, s)
		}
	}
	for _, r := range c.Rollouts {
		w.advanceRollout(r)
	}
	for _, t := range c.Create {
		w.createTask(t)
	}
	for _, ch := range c.Change {
		w.changeTask(ch)
	}
	for _, s := range c.Services {
		w.changeJobRun(s)
	}
	for _, r := range c.Releases {
		w.changeRelease(r)
	}
	w.applyDeletions(c)
	return nil
}

// applyDeletions deletes rows from the bottom up, so that one batch can delete a stack with all of its tasks.
func (w *writer) applyDeletions(c *api.Changes) {
	for _, id := range c.DeleteTasks {
		if t := w.Task(id); t != nil {
			w.delete(taskTable, t)
			w.deleteConsoleVersion(t)
		}
	}
	for _, id := range c.DeleteSlots {
		if s := w.Slot(id); s != nil {
			w.delete(slotTable, s)
		}
	}
	for _, id := range c.DeleteServices {
		w.deleteService(id)
	}
	for _, name := range c.DeleteStacks {
		w.deleteStack(name)
	}
}

// changeJobRun starts or ends a run of a job.
func (w *writer) changeJobRun(c *api.ServiceChange) {
	old := w.Service(c.GetId())
	if old == nil || c.Run == nil {
		return
	}
	svc := shallowService(old)
	switch {
	case w.set < keepsRuns: // only the control loop changes runs, and there is no history
		svc.Run = c.Run
	case !canFollow(old.Run, c.Run):
		return // an operator has started or cancelled a run meanwhile
	default:
		setRun(svc, c.Run)
	}
	w.put(serviceTable, svc)
}

// deleteService deletes a removed service with its rows, once its last task is gone.
func (w *writer) deleteService(id string) {
	svc := w.Service(id)
	if svc == nil || !svc.Removed || len(w.TasksOf(id))+len(w.ConsolesOf(id)) > 0 {
		return
	}
	for _, s := range w.SlotsOf(id) {
		w.delete(slotTable, s)
	}
	for _, r := range w.RolloutsOf(id) {
		w.delete(rolloutTable, r)
	}
	for _, v := range w.versionsOf(id) {
		w.delete(versionTable, v)
	}
	w.delete(serviceTable, svc)
}

// deleteStack deletes a removed stack, once its last service is gone. Volumes with data stay, and so do the secrets
// that they may need.
func (w *writer) deleteStack(name string) {
	st := w.Stack(name)
	if st == nil || !st.Removed || len(w.ServicesOf(name)) > 0 {
		return
	}
	// The volumes come first, because the secrets depend on whether any of their rows stay.
	w.trashPreviewVolumes(st)
	for _, row := range w.VolumesOf(name) {
		w.applyRemovalPolicy(row)
	}
	// Only the releases know which secrets were generated, so they mark those before the secrets are pruned.
	for _, r := range w.Releases(name) {
		w.markGeneratedSecrets(r)
		w.delete(releaseTable, r)
	}
	w.pruneSecretsAndAliases(name)
	w.detachSecretsFromReleases(name)
	if st.ExpiresAt != nil { // the values that an operator has set for a preview expire, unless it returns
		w.setOwnSecretDeadlines(name, w.ownSecretDeadline())
	}
	for _, n := range w.NetworksOf(name) {
		w.delete(networkTable, n)
	}
	w.declareWebhooks(name, nil) // deletes the webhooks of its playbook
	w.deleteAcknowledgementsOf(name)
	w.delete(stackTable, st)
	w.pruneBundles() // after the releases, which refer to them
}
