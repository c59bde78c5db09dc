package web

import (
	"strings"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/security/access"
)

// procedures has the method that each action calls, as do the console and the audit log. The method's policy decides
// who is offered it, so one that is missing here is offered to nobody.
var procedures = map[string]string{
	"start":             apiconnect.ClusterServiceSetStackProcedure,
	"stop":              apiconnect.ClusterServiceSetStackProcedure,
	"rollback":          apiconnect.ClusterServiceRollbackStackProcedure,
	"rollback-service":  apiconnect.ClusterServiceRollbackServiceProcedure,
	"refresh":           apiconnect.ClusterServiceRefreshStackProcedure,
	"restart":           apiconnect.ClusterServiceRestartServiceProcedure,
	"scale":             apiconnect.ClusterServiceScaleServiceProcedure,
	"pin":               apiconnect.ClusterServiceScaleServiceProcedure,
	"unpin":             apiconnect.ClusterServiceScaleServiceProcedure,
	"signal":            apiconnect.ClusterServiceSignalRolloutProcedure,
	"run-job":           apiconnect.ClusterServiceRunJobProcedure,
	"cancel-job":        apiconnect.ClusterServiceCancelJobProcedure,
	"drain-node":        apiconnect.ClusterServiceUpdateNodeProcedure,
	"pause-node":        apiconnect.ClusterServiceUpdateNodeProcedure,
	"activate-node":     apiconnect.ClusterServiceUpdateNodeProcedure,
	"retry-route":       apiconnect.ClusterServiceRetryRouteProcedure,
	"start-maintenance": apiconnect.ClusterServiceSetMaintenanceProcedure,
	"end-maintenance":   apiconnect.ClusterServiceSetMaintenanceProcedure,
	"move-volume":       apiconnect.ClusterServiceMoveVolumeProcedure,
	"limit-move":        apiconnect.ClusterServiceMoveVolumeProcedure,
	"restore-volume":    apiconnect.ClusterServiceRestoreVolumeProcedure,
	"undelete-volume":   apiconnect.ClusterServiceUndeleteVolumeProcedure,
	"cancel-operation":  apiconnect.ClusterServiceCancelVolumeOperationProcedure,
	"run-backup":        apiconnect.ClusterServiceRunBackupProcedure,
	"verify-backup":     apiconnect.ClusterServiceRunBackupProcedure,
	"cancel-backup":     apiconnect.ClusterServiceCancelBackupProcedure,
	"prune-images":      apiconnect.ClusterServicePruneImagesProcedure,
	"rebalance":         apiconnect.ClusterServiceRebalanceProcedure,
	"test-webhook":      apiconnect.ClusterServiceTestWebhookProcedure,
	"acknowledge":       apiconnect.ClusterServiceAcknowledgeProblemProcedure,
	"withdraw":          apiconnect.ClusterServiceWithdrawAcknowledgementProcedure,
	"console":           apiconnect.ClusterServiceOpenTunnelProcedure,
	"audit":             apiconnect.ClusterServiceAuditProcedure,
}

// may reports whether the engine lets the operator do an action to some stacks, or without any, to the whole cluster.
func (s *clusterState) may(action string, stacks ...string) bool {
	return access.Allows(s.info.Role, s.info.Stacks, procedures[action], stacks...)
}

// offered is a button that the operator may press. The parts of a page accept no others, so a view can't forget to
// check. Only this file creates them.
type offered struct{ button }

// offer returns the buttons that the operator may press.
func (s *clusterState) offer(buttons ...button) (all []offered) {
	for _, b := range buttons {
		if b.Action == "" || s.may(b.Action, b.stacks()...) {
			all = append(all, offered{b})
		}
	}
	return all
}

// linkButton returns a button that leads to a page that is of use to everyone.
func linkButton(label, address string) []offered {
	return []offered{{button{Label: label, Address: address}}}
}

// stacks returns the stacks that a button changes: the ones that its fields name, or whose objects they name.
func (b button) stacks() []string {
	all := strings.Fields(b.Fields["stack"])
	for _, field := range []string{"service", "job", "volume", "subject"} {
		if id, ok := b.Fields[field]; ok {
			all = append(all, api.StackOfSubject(id))
		}
	}
	return all
}
