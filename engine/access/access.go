// Package access decides who may call which method. The replicated state determines a caller's role, not
// the certificate, so demotion and removal take effect immediately. All functions are pure.
package access

import (
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/ca"
	"orch/engine/state"
)

// caller is the kind of caller that a method requires.
type caller int

const (
	anyone     caller = iota // anyone: the request has a token
	viewer                   // an operator
	deployer                 // an operator that may change stacks
	admin                    // an operator that may change the cluster
	itself                   // an operator, even with an expired certificate
	node                     // any node
	engineNode               // a node that is an engine
	keyholder                // a node, even with an expired certificate
)

// Metrics is the path of an engine's metrics. It isn't a method of a service.
const Metrics = "/metrics"

// rules has all methods. Others are refused.
var rules = map[string]caller{
	apiconnect.ClusterServiceInfoProcedure:             viewer,
	apiconnect.ClusterServiceWatchStackProcedure:       viewer,
	apiconnect.ClusterServiceWatchRolloutProcedure:     viewer,
	apiconnect.ClusterServiceListStacksProcedure:       viewer,
	apiconnect.ClusterServiceListReleasesProcedure:     viewer,
	apiconnect.ClusterServiceListTasksProcedure:        viewer,
	apiconnect.ClusterServiceListServicesProcedure:     viewer,
	apiconnect.ClusterServiceListNodesProcedure:        viewer,
	apiconnect.ClusterServiceGetUsageProcedure:         viewer,
	apiconnect.ClusterServiceGetMetricsProcedure:       viewer,
	apiconnect.ClusterServiceInspectServiceProcedure:   viewer,
	apiconnect.ClusterServiceGetLoginProcedure:         viewer,
	apiconnect.ClusterServiceExplainProcedure:          viewer,
	apiconnect.ClusterServicePreviewLossProcedure:      viewer,
	apiconnect.ClusterServiceGetPlaybookProcedure:      viewer,
	apiconnect.ClusterServiceListConfigsProcedure:      viewer,
	apiconnect.ClusterServiceInspectNodeProcedure:      viewer,
	apiconnect.ClusterServiceListJobsProcedure:         viewer,
	apiconnect.ClusterServiceLogsProcedure:             viewer,
	apiconnect.ClusterServiceEventsProcedure:           viewer,
	apiconnect.ClusterServiceListSecretsProcedure:      viewer,
	apiconnect.ClusterServiceGetRecipientProcedure:     viewer,
	apiconnect.ClusterServiceCreateLoginLinkProcedure:  viewer,
	apiconnect.ClusterServicePlanProcedure:             viewer,
	apiconnect.ClusterServiceListNetworksProcedure:     viewer,
	apiconnect.ClusterServiceCheckNetworksProcedure:    viewer,
	apiconnect.ClusterServiceListVolumesProcedure:      viewer,
	apiconnect.ClusterServiceListRoutesProcedure:       viewer,
	apiconnect.ClusterServiceGetRouteSettingsProcedure: viewer,
	apiconnect.ClusterServiceListWebhooksProcedure:     viewer,

	apiconnect.ClusterServiceApplyProcedure:           deployer,
	apiconnect.ClusterServiceSetStackProcedure:        deployer,
	apiconnect.ClusterServiceRollbackStackProcedure:   deployer,
	apiconnect.ClusterServiceScaleServiceProcedure:    deployer,
	apiconnect.ClusterServiceUpdateServiceProcedure:   deployer,
	apiconnect.ClusterServiceRestartServiceProcedure:  deployer,
	apiconnect.ClusterServiceRollbackServiceProcedure: deployer,
	apiconnect.ClusterServiceRemoveServiceProcedure:   deployer,
	apiconnect.ClusterServiceSignalRolloutProcedure:   deployer,
	apiconnect.ClusterServiceRunJobProcedure:          deployer,
	apiconnect.ClusterServiceCancelJobProcedure:       deployer,
	apiconnect.ClusterServicePutSecretProcedure:       deployer,
	apiconnect.ClusterServiceRemoveSecretProcedure:    deployer,
	apiconnect.ClusterServiceRotateSecretProcedure:    deployer,
	apiconnect.ClusterServiceRemoveVolumeProcedure:    deployer,
	apiconnect.ClusterServiceRetryRouteProcedure:      deployer,
	apiconnect.ClusterServiceRenewRouteProcedure:      deployer,
	// Whoever deploys runs any program, with any secret, as any user. A shell gives no more than that.
	apiconnect.ClusterServiceTunnelProcedure:     deployer,
	apiconnect.ClusterServiceOpenTunnelProcedure: deployer,

	apiconnect.ClusterServiceUpdateNodeProcedure:       admin,
	apiconnect.ClusterServiceDeleteNodeProcedure:       admin,
	apiconnect.ClusterServiceRebalanceProcedure:        admin,
	apiconnect.ClusterServiceCreateTokenProcedure:      admin,
	apiconnect.ClusterServiceAdmitProcedure:            admin,
	apiconnect.ClusterServiceRotateCAProcedure:         admin,
	apiconnect.ClusterServiceAutolockProcedure:         admin,
	apiconnect.ClusterServiceUnlockKeyProcedure:        admin,
	apiconnect.ClusterServiceAddOperatorProcedure:      admin,
	apiconnect.ClusterServiceListOperatorsProcedure:    admin,
	apiconnect.ClusterServiceDeleteOperatorProcedure:   admin,
	apiconnect.ClusterServiceBackupProcedure:           admin,
	apiconnect.ClusterServiceSetRouteSettingsProcedure: admin,
	apiconnect.ClusterServiceAuditProcedure:            admin,
	apiconnect.ClusterServiceSetLoginProcedure:         admin,
	apiconnect.ClusterServicePutWebhookProcedure:       admin,
	apiconnect.ClusterServiceRemoveWebhookProcedure:    admin,
	apiconnect.ClusterServiceTestWebhookProcedure:      admin,

	apiconnect.ClusterServiceLoginProcedure:         anyone, // with a token of the cluster's provider
	apiconnect.ClusterServiceRenewOperatorProcedure: itself,
	// Programs that read metrics can't renew their certificate.
	Metrics: itself,

	apiconnect.AgentServiceSessionProcedure:     node,
	apiconnect.AgentServicePublishLogsProcedure: node,
	apiconnect.TunnelServiceJoinTunnelProcedure: node,

	apiconnect.NodeServiceJoinProcedure:     anyone,
	apiconnect.NodeServiceRenewProcedure:    keyholder,
	apiconnect.NodeServiceLeaveProcedure:    node,
	apiconnect.NodeServiceAnnounceProcedure: engineNode,
	apiconnect.NodeServiceKeysProcedure:     engineNode,
}

// MayBeStale reports whether a method only reads, so that an engine may answer it from its own,
// possibly stale, state while no engine leads.
func MayBeStale(procedure string) bool {
	switch procedure {
	case apiconnect.ClusterServicePlanProcedure, apiconnect.ClusterServiceCheckNetworksProcedure,
		apiconnect.ClusterServiceListVolumesProcedure, apiconnect.ClusterServiceCreateLoginLinkProcedure,
		apiconnect.ClusterServiceGetUsageProcedure: // only the leader can ask nodes
		return false
	}
	return rules[procedure] == viewer
}

// Check returns nil if id may call procedure, given the cluster's state v. Its errors are for the
// caller.
func Check(v state.View, id ca.Identity, procedure string) error {
	need, known := rules[procedure]
	switch {
	case !known:
		return connect.NewError(connect.CodeUnimplemented, fmt.Errorf("there is no method %s", procedure))
	case need == anyone:
		return nil
	case id.Role == "":
		return connect.NewError(connect.CodeUnauthenticated, errors.New("this needs a certificate of the cluster"))
	case need == node || need == engineNode || need == keyholder:
		return checkNode(v, id, need)
	}
	return checkOperator(v, id, need)
}

func refuse(code connect.Code, reason, format string, args ...any) error {
	err := connect.NewError(code, fmt.Errorf(format, args...))
	if reason != "" {
		err.Meta().Set(api.ReasonHeader, reason)
	}
	return err
}

func checkNode(v state.View, id ca.Identity, need caller) error {
	if id.Role != ca.Engine && id.Role != ca.Agent {
		return refuse(connect.CodePermissionDenied, "", "this needs a node's certificate, not an operator's")
	}
	n := v.Node(id.ID)
	switch {
	case n == nil && wasRemoved(v.Cluster(), id.ID):
		return refuse(connect.CodePermissionDenied, api.ReasonRemoved, "this node was removed from the cluster")
	case n == nil:
		return refuse(connect.CodePermissionDenied, "",
			"the cluster doesn't know node %s: `orch cluster leave --force` on its host, then join again", id.ID)
	case n.KeyDigest != id.Key:
		return refuse(connect.CodePermissionDenied, "", "node %q has another key", n.Name)
	case need == keyholder:
		return nil
	case !id.Verified:
		return refuse(connect.CodeUnauthenticated, api.ReasonRenew,
			"the certificate of node %q has expired, or its CA was replaced", n.Name)
	case need == engineNode && n.Role != string(ca.Engine):
		return refuse(connect.CodePermissionDenied, "", "node %q is not an engine", n.Name)
	}
	return nil
}

func checkOperator(v state.View, id ca.Identity, need caller) error {
	if id.Role != ca.Operator {
		return refuse(connect.CodePermissionDenied, "", "this needs an operator's certificate")
	}
	if id.Local {
		return nil
	}
	o := v.Operator(id.ID)
	other := slices.Contains(o.GetOtherKeys(), id.Key)
	switch {
	case other && !id.Verified:
		return refuse(connect.CodeUnauthenticated, "", "this login of operator %q has expired: log in again", o.Name)
	case o != nil && o.KeyDigest != id.Key && !other && o.Login != "":
		return refuse(connect.CodePermissionDenied, "",
			"operator %q has logged in elsewhere since: `orch login`", o.Name)
	case o == nil || o.KeyDigest != id.Key && !other:
		return refuse(connect.CodePermissionDenied, "",
			"operator %q is not, or no longer, known to the cluster: an admin can `orch operator add` it", id.ID)
	case need == itself:
		return nil
	case !id.Verified && o.Login != "":
		return refuse(connect.CodeUnauthenticated, "", "the login of operator %q has expired: `orch login`", o.Name)
	case !id.Verified:
		return refuse(connect.CodeUnauthenticated, api.ReasonRenew,
			"the certificate of operator %q has expired, or its CA was replaced", o.Name)
	case level(o.Role) < need:
		needed := map[caller]string{deployer: api.RoleDeploy, admin: api.RoleAdmin}[need]
		return refuse(connect.CodePermissionDenied, "", "operator %q may only %s; this needs one that may %s",
			o.Name, o.Role, needed)
	}
	return nil
}

func level(role string) caller {
	switch role {
	case api.RoleAdmin:
		return admin
	case api.RoleDeploy:
		return deployer
	default:
		return viewer
	}
}

// wasRemoved reports whether the cluster removed a node. Ids of nodes are never reused.
func wasRemoved(c *api.Cluster, node string) bool {
	return slices.ContainsFunc(c.GetRemoved(), func(r *api.RemovedNode) bool { return r.Id == node })
}

// Raft returns an error if a peer may not exchange raft messages with this engine. This engine's state may
// be stale, so an engine's certificate that is newer than the node's last change of role is accepted.
func Raft(v state.View, id ca.Identity) error {
	n := v.Node(id.ID)
	switch {
	case !id.Verified || id.Role != ca.Engine:
		return errors.New("it has no engine's certificate")
	case wasRemoved(v.Cluster(), id.ID):
		return errors.New("it was removed from the cluster")
	case n != nil && n.Role != string(ca.Engine) && id.Issued.Before(n.RoleSince.AsTime()):
		return fmt.Errorf("node %q is not an engine any more", n.Name)
	}
	return nil
}
