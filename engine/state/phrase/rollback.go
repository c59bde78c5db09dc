package phrase

import "orch/engine/api"

// The functions in this file build phrases with dummy operands, only to get their codes.

// What a rollback has left out, or could not do.
var (
	SkippedInRollback   = with0("skipped_in_rollback", "skipped in a rollback")
	ToleratedInRollback = with1[*api.Phrase]("tolerated_in_rollback", "the rollback continued although %s")
	NamedJobFailed      = with2[string, *api.Phrase]("named_job_failed", "job %q failed: %s")
	CannotGoBack        = with2[string, *api.Phrase]("cannot_go_back", "%s could not be rolled back: %s")

	OldVersionFailed = with1[*api.Phrase]("old_version_failed", "its old version no longer starts (%s)")
	NeededByKept     = with1[string]("needed_by_kept", "%s depends on it")
	ServiceKept      = with3[string, *api.Phrase, *api.Phrase]("service_kept",
		"%[3]s; %[1]s stays on the new version, because %[2]s")

	withRollbackCause = with2[*api.Phrase, *api.Phrase]("with_rollback_cause", "%s; reason for the rollback: %s")
)

// IsAboutDependency reports whether a task with this reason waits for another service.
func IsAboutDependency(p *api.Phrase) bool {
	return p.GetCode() == AwaitsDependency("", "", nil).Code || p.GetCode() == Overdue(0, nil).Code
}

// SplitKept returns the parts of a ServiceKept: why the service is kept, and why it was to be rolled back. Any other
// phrase is returned for both.
func SplitKept(p *api.Phrase) (why, cause *api.Phrase) {
	if p.GetCode() != ServiceKept("", nil, nil).Code || len(p.Parts) != 2 {
		return p, p
	}
	return p.Parts[0], p.Parts[1]
}

// WithRollbackCause adds to the failure of a rollback why that rollback began, unless cause is nil.
func WithRollbackCause(failure, cause *api.Phrase) *api.Phrase {
	if cause == nil {
		return failure
	}
	return withRollbackCause(failure, cause)
}

// RollbackCause returns why a rollout with this reason is being rolled back, without any failure of the rollback.
func RollbackCause(p *api.Phrase) *api.Phrase {
	if p.GetCode() == withRollbackCause(nil, nil).Code && len(p.Parts) == 2 {
		return p.Parts[1]
	}
	return p
}
