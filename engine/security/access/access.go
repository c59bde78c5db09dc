// Package access decides who may call which method, by the method's policy (engine/api/policy.proto). The replicated
// state determines a caller's role, not the certificate, so demotion and removal take effect immediately. All functions
// are pure.
package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// Metrics is the path of an engine's metrics. It isn't a method of a service.
const Metrics = "/metrics"

// Check returns nil if id may call procedure, given the cluster's state v. Its errors are for the
// caller.
//
// The caller has always proved that it holds its key. id.Verified says that its certificate is also current and from a
// trusted CA. The policies ANY_NODE and ANY_OPERATOR do without that, so that a known key can get a new certificate.
func Check(v state.View, id ca.Identity, procedure string) error {
	need := api.PolicyOf(procedure).GetCaller()
	if procedure == Metrics { // programs that read metrics can't renew their certificate
		need = api.MethodPolicy_ANY_OPERATOR
	}
	switch {
	case need == api.MethodPolicy_NOBODY: // it has no policy
		return connect.NewError(connect.CodeUnimplemented, fmt.Errorf("there is no method %s", procedure))
	case need == api.MethodPolicy_ANYONE:
		return nil
	case id.Role == "":
		return connect.NewError(connect.CodeUnauthenticated, errors.New("this needs a certificate of the cluster"))
	case need == api.MethodPolicy_NODE || need == api.MethodPolicy_ENGINE || need == api.MethodPolicy_ANY_NODE:
		return checkNode(v, id, need)
	}
	err := checkOperator(v, id, need)
	if err == nil && procedure == Metrics {
		return MaySee(v, id, wholeCluster) // they tell of all stacks
	}
	return err
}

// refuse returns an error for the caller. reason is a value of api.ReasonHeader, on which clients act.
func refuse(code connect.Code, reason, format string, args ...any) error {
	err := connect.NewError(code, fmt.Errorf(format, args...))
	if reason != noReason {
		err.Meta().Set(api.ReasonHeader, reason)
	}
	return err
}

const noReason = ""

func deny(format string, args ...any) error {
	return refuse(connect.CodePermissionDenied, noReason, format, args...)
}

func checkNode(v state.View, id ca.Identity, need api.MethodPolicy_Caller) error {
	if id.Role != ca.Engine && id.Role != ca.Agent {
		return deny("this needs a node's certificate, not an operator's")
	}
	n := v.Node(id.ID)
	switch {
	case n == nil && WasRemoved(v.Cluster(), id.ID):
		return refuse(connect.CodePermissionDenied, api.ReasonRemoved, "this node was removed from the cluster")
	case n == nil:
		return deny(
			"the cluster doesn't know node %s: `orch cluster leave --force` on its host, then join again", id.ID)
	case n.KeyDigest != id.Key:
		return deny("node %q has another key", n.Name)
	case need == api.MethodPolicy_ANY_NODE: // even with an expired certificate
		return nil
	case !id.Verified:
		return refuse(connect.CodeUnauthenticated, api.ReasonRenew,
			"the certificate of node %q has expired, or its CA was replaced", n.Name)
	case need == api.MethodPolicy_ENGINE && n.Role != string(ca.Engine):
		return deny("node %q is not an engine", n.Name)
	}
	return nil
}

func checkOperator(v state.View, id ca.Identity, need api.MethodPolicy_Caller) error {
	if id.Role != ca.Operator {
		return deny("this needs an operator's certificate")
	}
	if id.Local {
		return nil // whoever can open the socket of the engine's host is an admin
	}
	o := v.Operator(id.ID)
	if err := checkOperatorKey(o, id); err != nil {
		return err
	}
	switch {
	case need == api.MethodPolicy_ANY_OPERATOR: // even with an expired certificate
		return nil
	case !id.Verified && o.Login != "": // it has logged in through a provider, so it can't renew
		return refuse(connect.CodeUnauthenticated, noReason,
			"the login of operator %q has expired: `orch login`", o.Name)
	case !id.Verified:
		return refuse(connect.CodeUnauthenticated, api.ReasonRenew,
			"the certificate of operator %q has expired, or its CA was replaced", o.Name)
	case highestPolicy(o.Role) < need:
		needed := api.RoleAdmin
		if need == api.MethodPolicy_DEPLOYER {
			needed = api.RoleDeploy
		}
		return deny("operator %q may only %s; this requires the %s role", o.Name, o.Role, needed)
	}
	return nil
}

// checkOperatorKey returns an error unless the caller has a key that still counts for an operator. o is nil if the
// cluster has no such operator. Keys that can't be renewed only count until their certificates expire: a CI job's
// key, and the keys of an operator's other logins.
func checkOperatorKey(o *api.Operator, id ca.Identity) error {
	isCIJob := strings.HasPrefix(id.ID, state.CiHolder(""))
	if isCIJob && (o == nil || !id.Verified) {
		return refuse(connect.CodeUnauthenticated, noReason,
			"this CI login has expired or was revoked: `orch login --ci` logs in with a new token")
	}
	if o == nil {
		return refuseUnknownOperator(id)
	}
	isOtherLogin := slices.Contains(o.OtherKeys, id.Key)
	if isOtherLogin && !id.Verified {
		return refuse(connect.CodeUnauthenticated, noReason,
			"this login of operator %q has expired: log in again", o.Name)
	}
	if isOtherLogin || o.KeyDigest == id.Key {
		return nil
	}
	if o.Login != "" {
		return deny("operator %q has logged in elsewhere since: `orch login`", o.Name)
	}
	return refuseUnknownOperator(id)
}

func refuseUnknownOperator(id ca.Identity) error {
	return deny("operator %q is not, or no longer, known to the cluster: an admin can `orch operator add` it", id.ID)
}

// highestPolicy returns the most that an operator's role allows. Each of the three includes those with lower numbers.
func highestPolicy(role string) api.MethodPolicy_Caller {
	switch role {
	case api.RoleAdmin:
		return api.MethodPolicy_ADMIN
	case api.RoleDeploy:
		return api.MethodPolicy_DEPLOYER
	default:
		return api.MethodPolicy_VIEWER
	}
}

// WasRemoved reports whether the cluster removed a node. Ids of nodes are never reused.
func WasRemoved(c *api.Cluster, node string) bool {
	return slices.ContainsFunc(c.GetRemoved(), func(r *api.RemovedNode) bool { return r.Id == node })
}

// Raft returns an error if a peer may not exchange raft messages with this engine. This engine's state may
// be stale, so an engine's certificate that is newer than the node's last change of role is accepted.
// For example, this engine was down while node b was promoted. It still knows b as a worker, or not at all, but may
// need b in order to catch up.
func Raft(v state.View, id ca.Identity) error {
	n := v.Node(id.ID)
	switch {
	case !id.Verified || id.Role != ca.Engine:
		return errors.New("it has no engine's certificate")
	case WasRemoved(v.Cluster(), id.ID):
		return errors.New("it was removed from the cluster")
	case n != nil && n.Role != string(ca.Engine) && id.Issued.Before(n.RoleSince.AsTime()):
		return fmt.Errorf("node %q is not an engine any more", n.Name)
	}
	return nil
}

// Forward returns an error if a peer with an engine's certificate may not forward requests for other callers. Unlike
// Raft, it makes no allowance for a stale state, because requests are only forwarded to the leader. That has an
// engine's row before it signs the first certificate, and the key stays the same through renewals and new CAs.
//
// A demoted engine may forward until it has left raft's configuration. `orch node demote` may be connected to that very
// engine while it waits.
func Forward(v state.View, peer ca.Identity, isRaftMember func(node string) bool) error {
	n := v.Node(peer.ID)
	isKnown := n != nil && n.KeyDigest == peer.Key
	if isKnown && (n.Role == api.RoleEngine || isRaftMember(n.Id)) {
		return nil
	}
	// The caller isn't at fault, and will reach another engine once this one has stopped.
	return refuse(connect.CodeUnavailable, api.ReasonAgain,
		"the node that forwarded this request is not an engine of the cluster: try again, or use another engine")
}
