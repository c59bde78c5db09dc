package problem

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
)

// Code identifies the check that has made a finding. Users rely on the values, and docs/reference/problems.md lists
// them.
type Code string

// The codes, by subject.
const (
	CodeNoLeader         Code = "no_leader"
	CodeEngineCutOff     Code = "engine_cut_off"
	CodeCommitsStalled   Code = "commits_stalled"
	CodeMixedVersions    Code = "mixed_versions"
	CodeNetworkUnchecked Code = "network_unchecked"

	CodeEngineUnreachable     Code = "engine_unreachable"
	CodeEngineDamaged         Code = "engine_damaged"
	CodeEngineUnfit           Code = "engine_unfit"
	CodeNodeDown              Code = "node_down"
	CodeNodeStopped           Code = "node_stopped"
	CodeNodeOutdated          Code = "node_outdated"
	CodeAddressLost           Code = "address_lost"
	CodeBinaryMissing         Code = "binary_missing"
	CodeRuntimeUnusable       Code = "runtime_unusable"
	CodeDiskFull              Code = "disk_full"
	CodeDiskFilling           Code = "disk_filling"
	CodeMemoryShort           Code = "memory_short" // of a node or a service
	CodeCPUSaturated          Code = "cpu_saturated"
	CodePortClosed            Code = "port_taken"
	CodePortBlocked           Code = "port_blocked"
	CodeNetworkFailing        Code = "network_failing"
	CodeCertificateNotRenewed Code = "certificate_not_renewed" // of a node or a route
	CodeDrainBlocked          Code = "drain_blocked"

	CodeStackIdle        Code = "stack_idle"
	CodeStackChanging    Code = "stack_changing"
	CodeChangeBlocked    Code = "change_blocked"
	CodeReleaseFailed    Code = "release_failed"
	CodeReleaseHalted    Code = "release_halted"  // it is paused, or needs an operator
	CodeServiceUnready   Code = "service_unready" // it lacks ready tasks, or a job's run fails
	CodeServiceFailing   Code = "service_failing" // it or its rollout has failed, but some tasks are ready
	CodeServiceOnOneNode Code = "service_on_one_node"
	CodeServiceConflict  Code = "service_conflict" // another running stack has one of its ports or routes
	CodeServiceWarning   Code = "service_warning"
	CodeRoleVacant       Code = "role_vacant"  // no task has one of its roles
	CodeRoleShared       Code = "role_shared"  // several tasks have one of its single roles
	CodeAuthStopped      Code = "auth_stopped" // the forward_auth service of one of its routes is stopped
	CodeRequestsWorse    Code = "requests_worse"
	CodeInMaintenance    Code = "in_maintenance"

	// Engines word these: see api.ServiceProblem.
	CodeNotListening       Code = api.SymptomNotListening
	CodeRequestsFailing    Code = api.SymptomRequestsFailing
	CodeRequestsSlow       Code = api.SymptomRequestsSlow
	CodeRequestsStopped    Code = api.SymptomRequestsStopped
	CodeRequestsUnreliable Code = api.SymptomRequestsUnreliable
	CodeResponsesChanged   Code = api.SymptomResponsesChanged
	CodeOutOfMemory        Code = api.SymptomOutOfMemory
	CodeOutOfPids          Code = api.SymptomOutOfPids
	CodeTaskPaused         Code = api.SymptomPaused
	CodeTaskWarning        Code = api.SymptomWarning
	CodeTaskRestarting     Code = status.CodeRestarting
	CodeLimitNear          Code = api.SymptomLimitNear // this and the next may also be about a node
	CodeLimitReached       Code = api.SymptomLimitReached
	CodeCPUThrottled       Code = status.CodeCPUThrottled
	CodeJobOverdue         Code = status.CodeJobOverdue
	CodeDataKept           Code = status.CodeDataKept
	CodeImageFilesHidden   Code = status.CodeImageFilesHidden

	// These are about a route's own certificate.
	CodeCertificateUnusable  Code = "certificate_unusable"
	CodeCertificateWrongName Code = "certificate_wrong_name"
	CodeCertificateExpiring  Code = "certificate_expiring"
	CodeCertificateNotValid  Code = "certificate_not_valid"

	CodeVolumeUnusable    Code = "volume_unusable"
	CodeVolumeOrphaned    Code = "volume_orphaned"
	CodeOperationWaiting  Code = "operation_waiting"
	CodeOperationFailed   Code = "operation_failed"
	CodeRestoreRunning    Code = "restore_running"
	CodeHistorySharesNode Code = "history_shares_node"
	CodeBackupUnhealthy   Code = "backup_unhealthy"
	CodeImageGone         Code = "image_gone"
	CodeImageMissing      Code = "image_missing"
	CodeWebhookFailing    Code = "webhook_failing"

	// These are about the patches that a stack's images may lack.
	CodeImageOutdated  Code = "image_outdated"
	CodeImageUnchecked Code = "image_unchecked"
)

// Severity says how urgent a finding is. A higher value is more urgent.
type Severity int

// The severities. All but Note make `orch doctor` exit with 1.
const (
	Note      Severity = iota - 2 // it is worth knowing, but there is no sign that clients fail
	Transient                     // it needs no operator, like a service that a release is still starting
	Warning                       // something is at risk; this is the zero value
	Critical                      // something doesn't work
)

var severityNames = []string{"note", "transient", "warning", "critical"}

// String returns the name of a severity in JSON and in metrics.
func (s Severity) String() string { return severityNames[s-Note] }

// severityOf returns the severity that a row has stored by its name. An unknown one is below all others.
func severityOf(row *api.Problem) Severity { return severityNamed(row.Level) }

func severityNamed(name string) Severity { return Note + Severity(slices.Index(severityNames, name)) }
