package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// Audit returns what operators did.
func (s *Server) Audit(
	_ context.Context, r *connect.Request[api.AuditRequest],
) (*connect.Response[api.AuditResponse], error) {
	all := s.Store.View().Audit(r.Msg.From, int(r.Msg.Most))
	return connect.NewResponse(&api.AuditResponse{Entries: all}), nil
}

// audited returns the audit entry of an operator's command, or nil if the caller is none.
func audited(ctx context.Context, v state.View, c *api.Command) *api.AuditEntry {
	e := auditEntry(v, c)
	if by := ca.From(ctx); e == nil || by.Role != ca.Operator || v.Cluster().GetVersion() < state.KeepsAudit {
		return nil
	} else {
		e.By, e.From = by.ID, by.Address
	}
	return e
}

// record adds an audit entry for something that isn't a command in the log, or not only one.
func (s *Server) record(ctx context.Context, did, about, detail string) error {
	by := ca.From(ctx)
	if by.Role != ca.Operator || s.Store.View().Cluster().GetVersion() < state.KeepsAudit {
		return nil
	}
	_, err := s.propose(ctx, &api.Command{
		Kind:  &api.Command_Audited{Audited: &api.Audited{}},
		Audit: &api.AuditEntry{By: by.ID, From: by.Address, Did: did, About: about, Detail: detail},
	})
	return err
}

// auditEntry describes a command as something that an operator did.
func auditEntry(v state.View, c *api.Command) *api.AuditEntry {
	entry := func(what, kind, name, detail string) *api.AuditEntry {
		return &api.AuditEntry{Did: what, About: strings.TrimSpace(kind + " " + name), Detail: detail}
	}
	switch k := c.Kind.(type) {
	case *api.Command_PutRelease:
		r := k.PutRelease.Release
		e := entry(cmp.Or(r.Cause, "run"), "stack", r.Stack, fmt.Sprintf("release %d", k.PutRelease.BaseRelease+1))
		e.SpecHash = spec.Hash(r.Spec)
		return e
	case *api.Command_SetStack:
		return entry(k.SetStack.Action, "stack", k.SetStack.Name, "")
	case *api.Command_SetNode:
		set := k.SetNode
		detail := strings.TrimSpace(set.Availability + " " + roleName(set.Role))
		for _, name := range slices.Sorted(maps.Keys(set.Labels)) {
			detail = strings.TrimSpace(detail + " " + name + "=" + set.Labels[name])
		}
		return entry("change", "node", v.Node(set.Id).GetName(), detail)
	case *api.Command_RemoveNode:
		return entry("remove", "node", v.Node(k.RemoveNode.Id).GetName(), "")
	case *api.Command_PutSecret:
		return entry("set", "secret", k.PutSecret.Name, "")
	case *api.Command_RemoveSecret:
		return entry("remove", "secret", k.RemoveSecret.Id, "")
	case *api.Command_SignalRollout:
		return entry(k.SignalRollout.Signal, "rollout of", k.SignalRollout.ServiceId, "")
	case *api.Command_PutOperator:
		detail := strings.TrimSpace(k.PutOperator.Role + " " + strings.Join(k.PutOperator.Stacks, " "))
		return entry("add", "operator", k.PutOperator.Name, detail)
	case *api.Command_PutLogin:
		return entry("change", "the login of operators", "", k.PutLogin.Issuer)
	case *api.Command_RemoveOperator:
		return entry("remove", "operator", k.RemoveOperator.Name, "")
	case *api.Command_PutRouteSettings:
		return entry("change", "settings of routes", "", "")
	case *api.Command_Certify:
		return entry("renew", "certificate", k.Certify.GetCertificate().GetName(), "")
	case *api.Command_StartRun:
		return entry("run", "job", k.StartRun.ServiceId, "")
	case *api.Command_CancelRun:
		return entry("cancel", "job", k.CancelRun.ServiceId, "")
	case *api.Command_PutWebhook:
		return entry("add", "webhook", k.PutWebhook.Name, k.PutWebhook.Host+k.PutWebhook.Job)
	case *api.Command_RemoveWebhook:
		return entry("remove", "webhook", k.RemoveWebhook.Name, "")
	case *api.Command_Changes:
		return entry("rebalance", "the cluster's tasks", "", "")
	}
	return nil
}

// roleName is api.RoleName, but "" for no role.
func roleName(role string) string {
	if role == "" {
		return ""
	}
	return api.RoleName(role)
}
