package volume

import (
	"orch/engine/api"
	"orch/engine/state"
)

// SetAdvice sets the advice in the status of a row, and its code. mayBeLost says that the row's node has been down for
// so long that the advice includes the last resort.
func (d Diagnosis) SetAdvice(v state.View, status *api.VolumeStatus, mayBeLost bool) {
	if d.Advice == "" {
		return
	}
	status.Advice = d.Advice
	status.AdviceCode = api.AdviceManual
	// coversLoss says that the text includes what to do if the data is lost. Only then may clients offer a recovery. A
	// stranded copy is on a removed node.
	coversLoss := d.Condition == api.VolumeStranded || d.Condition == api.VolumeMissing
	if mayBeLost && d.LastResort != "" {
		status.Advice += d.LastResort
		status.SafeAdvice = d.Advice // the part that discards no data
		coversLoss = true
	}
	// A replica is filled again by its peers, even if it has a backup.
	if coversLoss && !v.CanRefill(status.Row) && v.HasBackup(status.Row.Id) {
		status.AdviceCode = api.AdviceRecoverVolume
	}
}
