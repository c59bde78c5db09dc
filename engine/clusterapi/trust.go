package clusterapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/security/cilogin"
)

// PutCiRule lets the jobs of a CI system log in, and returns the rule with its defaults.
func (s *Server) PutCiRule(
	ctx context.Context, r *connect.Request[api.PutCiRuleRequest],
) (*connect.Response[api.CiRule], error) {
	rule, err := cilogin.Complete(r.Msg.Rule)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if s.Store.View().CiRule(rule.Name) != nil && !r.Msg.Replace {
		return nil, connect.NewError(connect.CodeAlreadyExists,
			fmt.Errorf("trust rule %q already exists: choose another --name, or use --replace", rule.Name))
	}
	rule.CreatedBy, rule.CreatedAt = ca.From(ctx).ID, now()
	detail := []string{rule.Issuer}
	for _, name := range slices.Sorted(maps.Keys(rule.Claims)) {
		detail = append(detail, name+"="+rule.Claims[name])
	}
	detail = slices.Concat(detail, []string{"as", rule.Role}, rule.Stacks)
	audit.Describe(ctx, &api.AuditEntry{About: "trust " + rule.Name, Detail: strings.Join(detail, " ")})
	_, err = s.propose(ctx, &api.Command{Kind: &api.Command_PutCiRule{PutCiRule: rule}})
	return respond(rule, err)
}

// ListCiRules returns the rules by which jobs of CI systems log in.
func (s *Server) ListCiRules(
	context.Context, *connect.Request[api.ListCiRulesRequest],
) (*connect.Response[api.ListCiRulesResponse], error) {
	return connect.NewResponse(&api.ListCiRulesResponse{Rules: s.Store.View().CiRules()}), nil
}

// DeleteCiRule removes a rule and ends its logins.
func (s *Server) DeleteCiRule(
	ctx context.Context, r *connect.Request[api.DeleteCiRuleRequest],
) (*connect.Response[api.DeleteCiRuleResponse], error) {
	remove := &api.RemoveCiRule{Name: r.Msg.Name}
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_RemoveCiRule{RemoveCiRule: remove}})
	return respond(&api.DeleteCiRuleResponse{}, err)
}

// loginByCi gives the job of a CI system a certificate for its key, whose digest is given.
func (s *Server) loginByCi(
	ctx context.Context, r *api.LoginRequest, key string,
) (*connect.Response[api.OperatorCredentials], error) {
	v := s.Store.View()
	token, err := cilogin.Verify(ctx, v.CiRules(), cilogin.Audience(v.Cluster()), r.CiToken)
	if err != nil {
		return nil, connect.NewError(connect.CodeUnauthenticated, err)
	}
	rule, err := cilogin.Match(v.CiRules(), token, r.CiRule)
	if err != nil {
		return nil, connect.NewError(connect.CodePermissionDenied, err)
	}
	admit, err := cilogin.Admission(rule, token, key, time.Now())
	if err != nil {
		return nil, err
	}
	o := admit.Operator
	if old := v.Operator(o.Name); old.GetKeyDigest() == key { // the client repeats a request whose response was lost
		return s.credentials(old, r.Csr, time.Until(old.ExpiresAt.AsTime()))
	}
	audit.Describe(ctx, &api.AuditEntry{By: o.Name, About: "operator " + o.Name, Detail: describeRights(o), Ci: o.Ci})
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_AdmitCi{AdmitCi: admit}}); err != nil {
		return nil, err
	}
	return s.credentials(o, r.Csr, cilogin.Life)
}
