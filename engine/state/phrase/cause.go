package phrase

import "orch/engine/api"

// What caused a release.
var (
	Run             = with0("run", "run")
	RunKeep         = with0("run_keep", "run --keep")
	Rollback        = with1[uint64]("rollback_to", "rollback to %s")
	RollbackData    = with1[uint64]("rollback_with_data_to", "rollback to %s with data")
	RollbackService = with2[string, uint64]("rollback_service_to", "rollback %s to %s")
	Scale           = with1[*api.Phrase]("scale", "scale %s")
	Replicas        = with3[string, int32, int32]("replicas", "%s %s -> %s")
	Restart         = with1[string]("restart", "restart %s")
	Update          = with2[string, string]("update", "update %s: %s")
	Remove          = with1[string]("remove", "remove %s")
	RenameVolume    = with2[string, string]("rename_volume", "rename volume %s to %s")
	ReplaceVolume   = with2[string, string]("replace_volume", "rename volume %s to %s --replace")
	Refresh         = with1[string]("refresh", "refresh %s")
	RotateSecret    = with1[string]("rotate_secret", "rotate secret %s")
)

// Cause returns what caused a release as text, or "".
func Cause(r *api.Release) string { return Text(Of(r.GetCause(), r.GetCausePhrase())) }

// CauseOf returns what caused a release as a phrase, or nil.
//
// This is the only place that reads a stored sentence: releases from before command set 11 have nothing else to tell
// those of a playbook from an operator's changes.
func CauseOf(r *api.Release) *api.Phrase {
	cause := Of(r.GetCause(), r.GetCausePhrase())
	switch text, _ := Unquote(cause); text {
	case "run":
		return Run
	case "run --keep":
		return RunKeep
	}
	return cause
}
