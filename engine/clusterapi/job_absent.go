package clusterapi

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/presence"
)

// checkJobPresence returns an error if a run of a job could only wait for an absent node, until its timeout.
func checkJobPresence(v state.View, job *api.Service) error {
	const refusal = "cannot run job %q: it needs %s %q, but %s; bring the node back, or see `orch doctor`"
	for _, data := range v.DataOf(job.Id, job.Version) {
		id := api.VolumeID(job.Stack, data.Name)
		if absence := absenceOfVolume(v, id); absence != nil {
			return blocked(refusal, job.Id, "volume", id, absence)
		}
	}
	for _, needed := range v.Needs(job) {
		if absence := absenceOfService(v, needed); absence != nil {
			return blocked(refusal, job.Id, "service", needed.Id, absence)
		}
	}
	return nil
}

// absenceOfVolume returns one of a volume's nodes if its data is out of reach on all of them, or else nil.
func absenceOfVolume(v state.View, id string) (absence *presence.Absence) {
	for _, row := range v.Copies(id) {
		if row.InTrash() || !row.Exists {
			continue
		}
		absence = presence.Check(v, row.NodeId, presence.Need{})
		if absence == nil || row.Busy() { // a recovery is bringing it to another node
			return nil
		}
	}
	return absence
}

// absenceOfService returns one of a service's nodes if each of its slots waits for a node that is down, or else nil.
func absenceOfService(v state.View, svc *api.Service) (absence *presence.Absence) {
	for _, slot := range v.SlotsOf(svc.Id) {
		if !state.IsRegular(slot) {
			continue
		}
		absence = presence.OfSlot(v, svc, slot)
		isBeingRecovered := v.LastOperationRow(slot.Id).Busy()
		if absence == nil || absence.Cause != presence.Down || isBeingRecovered {
			return nil
		}
	}
	return absence
}
