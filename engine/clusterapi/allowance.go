package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
	"orch/engine/state"
	"orch/internal/spelling"
)

// An operator who is limited to stacks has an allowance: grants, which let its services reach outside these stacks, and
// limits, such as on memory. The allowance is stored for a holder: the operator itself, or the trust rule or login role
// through which it has logged in.
//
// When an older cluster is upgraded, what its stacks already use is turned into grants, once. GrantsRecorded and
// RegistriesRecorded say that this has happened.

// ChangeAllowance changes the grants and limits of an operator, a trust rule or a role of the login.
func (s *Server) ChangeAllowance(
	ctx context.Context, r *connect.Request[api.ChangeAllowanceRequest],
) (*connect.Response[api.Allowance], error) {
	v := s.Store.View()
	holder, err := findHolder(v, r.Msg.Holder)
	if err != nil {
		return nil, err
	}
	if !v.Cluster().GetGrantsRecorded() {
		return nil, blocked(
			"grants and limits can't be changed until all engines are upgraded: `orch upgrade` upgrades them")
	}
	isRegistry := func(grant string) bool { return strings.HasPrefix(grant, confine.Registry) }
	// The upgrade has yet to turn the registries in use into grants, which would bring a revoked one back.
	if !v.Cluster().GetRegistriesRecorded() && slices.ContainsFunc(r.Msg.Revoke, isRegistry) {
		return nil, blocked(
			"grants for registries can't be revoked until all engines are upgraded: `orch upgrade` upgrades them")
	}
	detail := grants.Describe(r.Msg)
	if detail == "" {
		return nil, invalid("there is nothing to change")
	}
	a, err := grants.Change(cmp.Or(v.Allowance(holder), &api.Allowance{Holder: holder}), r.Msg)
	if err != nil {
		return nil, invalid("%v", err)
	}
	audit.Describe(ctx, &api.AuditEntry{About: "the allowance of " + holder, Detail: detail})
	put := &api.PutAllowances{Allowances: []*api.Allowance{a}}
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_PutAllowances{PutAllowances: put}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(cmp.Or(s.Store.View().Allowance(holder), &api.Allowance{Holder: holder})), nil
}

// findHolder returns the holder that a name stands for, if that is limited to stacks. A trust rule needs its prefix
// only if an operator has the same name.
func findHolder(v state.View, name string) (string, error) {
	holder := name
	o := v.Operator(name)
	if o == nil && v.CiRule(name) != nil {
		holder = state.CiHolder(name)
	}
	patterns, isHolder := v.HolderStacks(holder)
	switch {
	case len(patterns) > 0:
		return holder, nil
	case !isHolder && state.Holder(o) != "": // such as ann, who has logged in and shares her group's allowance
		return "", invalid("operator %q has the grants and limits of %s: use that name", name, state.Holder(o))
	case isHolder || o != nil: // such as an admin, or a trust rule with the role view
		return "", blocked("%s isn't limited to stacks, so "+
			"grants and limits don't apply to it; only the role deploy with stacks is confined", holder)
	}
	return "", unknownHolder(v, name)
}

// unknownHolder returns the error for a name that stands for no holder, with a suggestion.
func unknownHolder(v state.View, name string) error {
	hint := "`orch operator inspect` lists those that are limited to stacks"
	if near := spelling.Nearest(name, v.Holders()); near != "" {
		hint = fmt.Sprintf("did you mean %q?", near)
	} else if _, isGroup := v.HolderStacks(state.GroupHolder + name); isGroup {
		hint = fmt.Sprintf("did you mean %q?", state.GroupHolder+name)
	}
	noun := "operator or trust rule"
	if strings.HasPrefix(name, state.GroupHolder) {
		noun = "login role"
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no %s %q; %s", noun, name, hint))
}

// ListAllowances returns the allowance of every holder that is limited to stacks, even if it is empty.
func (s *Server) ListAllowances(
	context.Context, *connect.Request[api.ListAllowancesRequest],
) (*connect.Response[api.ListAllowancesResponse], error) {
	v, out := s.Store.View(), &api.ListAllowancesResponse{}
	for _, holder := range v.Holders() {
		// This is the stored allowance, with the grants that an upgrade has yet to record.
		a := grants.Upgrade{Key: s.Key}.Allowance(v, holder)
		out.Allowances = append(out.Allowances, cmp.Or(a, &api.Allowance{Holder: holder}))
	}
	return connect.NewResponse(out), nil
}
