package problem

// Code identifies the check that has made a finding.
type Code int

// The codes, by subject.
const (
	CodeNoLeader Code = iota + 1
	CodeCommitsStalled
	CodeMixedVersions
	CodeNetworkUnchecked

	CodeEngineUnreachable
	CodeEngineDamaged
	CodeEngineUnfit
	CodeNodeDown
	CodeNodeOutdated
	CodeAddressLost
	CodeRuntimeUnusable
	CodeDiskFull
	CodePortClosed
	CodeNetworkFailing
	CodeCertificateNotRenewed // of a node or a route
	CodeDrainBlocked

	CodeReleaseFailed
	CodeReleaseHalted  // it is paused, or needs an operator
	CodeServiceUnready // it lacks ready tasks, or a job's run has failed or can't proceed
	CodeServiceFailing // it or its rollout has failed, but some tasks are ready
	CodeServiceOnOneNode
	CodeServiceConflict // another running stack has one of its ports or routes
	CodeServiceWarning
	CodeRoleVacant  // no task has one of its roles
	CodeRoleShared  // several tasks have one of its single roles
	CodeAuthStopped // the forward_auth service of one of its routes is stopped

	CodeVolumeUnusable
	CodeVolumeOrphaned
	CodeOperationWaiting
	CodeOperationFailed
	CodeBackupUnhealthy
	CodeImageMissing
	CodeWebhookFailing
)

// Severity says how urgent a finding is. A higher value is more urgent.
type Severity int

// The severities. All of them make `orch doctor` exit with 1.
const (
	Transient Severity = iota - 1 // it needs no operator, like a service that a release is still starting
	Warning                       // something is at risk; this is the zero value
	Critical                      // something doesn't work
)
