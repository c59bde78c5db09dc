package clusterapi

import (
	"cmp"
	"context"
	"fmt"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/security/cilogin"
	"orch/engine/security/login"
	"orch/engine/state"
)

// Login gives an operator who has logged in at the cluster's provider, or has a link or a CI token, a certificate.
func (s *Server) Login(
	ctx context.Context, r *connect.Request[api.LoginRequest],
) (*connect.Response[api.OperatorCredentials], error) {
	_, key, err := ca.ParseRequest(r.Msg.Csr)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if r.Msg.LinkKey != "" {
		return s.loginByLink(ctx, r.Msg, key)
	}
	if r.Msg.CiToken != "" {
		return s.loginByCi(ctx, r.Msg, key)
	}
	return s.loginByProvider(ctx, r.Msg, key)
}

// loginByProvider gives a user of the cluster's identity provider a certificate for a key, whose digest is given.
func (s *Server) loginByProvider(
	ctx context.Context, r *api.LoginRequest, key string,
) (*connect.Response[api.OperatorCredentials], error) {
	v := s.Store.View()
	settings := v.Cluster().GetLogin()
	if settings == nil {
		return nil, blocked(
			"login is not enabled for this cluster: an admin can enable it with `orch cluster login set`")
	}
	user, err := login.Verify(login.WithTimeouts(ctx), settings, r, key)
	if err != nil {
		return nil, connect.NewError(connect.CodeUnauthenticated, err)
	}
	role, note, err := login.Admit(settings, user)
	if err != nil {
		return nil, connect.NewError(connect.CodePermissionDenied, err)
	}
	// Operator.Login is the account at the provider. A user must not replace an operator who only has the same name.
	old := v.Operator(user.Name)
	if old != nil && old.Login != user.Subject {
		return nil, connect.NewError(connect.CodeAlreadyExists, fmt.Errorf(
			"there is another operator %q: an admin can `orch operator rm` it", user.Name))
	}
	o := &api.Operator{
		Name: user.Name, Role: role.Role, KeyDigest: key, CreatedAt: now(), CreatedBy: settings.Issuer,
		Stacks: role.Stacks, Login: user.Subject,
	}
	if len(role.Stacks) > 0 {
		o.Holder = state.GroupHolder + role.Group // all users of the group share its grants and limits
	}
	audit.Describe(ctx, &api.AuditEntry{By: o.Name, About: "operator " + o.Name, Detail: describeRights(o)})
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_PutOperator{PutOperator: o}}); err != nil {
		return nil, err
	}
	out, err := s.credentials(o, r.Csr, cmp.Or(settings.Valid.AsDuration(), enroll.LoginLife))
	if err != nil {
		return nil, err
	}
	out.Msg.Note = note
	return out, nil
}

// GetLogin returns what operators need to log in.
func (s *Server) GetLogin(
	context.Context, *connect.Request[api.GetLoginRequest],
) (*connect.Response[api.LoginInfo], error) {
	v := s.Store.View()
	c := v.Cluster()
	info := &api.LoginInfo{
		ClusterId: c.GetId(), ClusterName: c.GetName(), Roots: enroll.Roots(c.GetTrust()),
		Engines:  api.OperatorPeers(v.Engines()),
		Settings: c.GetLogin(),
	}
	if len(v.CiRules()) > 0 {
		info.CiAudience = cilogin.Audience(c)
	}
	return connect.NewResponse(info), nil
}

// SetLogin changes how operators log in.
func (s *Server) SetLogin(
	ctx context.Context, r *connect.Request[api.SetLoginRequest],
) (*connect.Response[api.SetLoginResponse], error) {
	settings := r.Msg.Settings
	if settings == nil {
		settings = &api.LoginSettings{} // empty settings turn the login off
	} else if err := login.Check(settings); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: settings.Issuer})
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_PutLogin{PutLogin: settings}})
	return respond(&api.SetLoginResponse{}, err)
}
