package clusterapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
)

// PutRegistryLogin creates or replaces the login for a registry and a pattern of stacks.
func (s *Server) PutRegistryLogin(
	ctx context.Context, r *connect.Request[api.PutRegistryLoginRequest],
) (*connect.Response[api.PutRegistryLoginResponse], error) {
	host, stacks, err := parseAndAuditLogin(ctx, r.Msg.Host, r.Msg.Stacks)
	if err != nil {
		return nil, err
	}
	if err := registry.Check(r.Msg.Credential); err != nil {
		return nil, invalid("%v", err)
	}
	login, err := registry.Seal(s.Key, host, stacks, r.Msg.Credential)
	if err != nil {
		return nil, connect.NewError(connect.CodeInternal, err)
	}
	login.By = ca.From(ctx).ID
	replaced := s.Store.View().RegistryLogin(host, stacks) != nil
	put := &api.Command_PutRegistryLogin{PutRegistryLogin: login}
	if _, err := s.propose(ctx, &api.Command{Kind: put}); err != nil {
		return nil, err
	}
	// The new login also replaces those that are stored under other names of the same registry.
	aliases := registry.Aliases(s.Store.View().RegistryLogins(), host, stacks)
	if err := s.removeLogins(ctx, aliases); err != nil {
		return nil, err
	}
	out := &api.PutRegistryLoginResponse{Replaced: replaced || len(aliases) > 0}
	if r.Msg.Check {
		out.Check = s.checkRegistryLogin(ctx, login, r.Msg.Credential)
	}
	return connect.NewResponse(out), nil
}

// ListRegistryLogins returns all logins without their passwords.
func (s *Server) ListRegistryLogins(
	context.Context, *connect.Request[api.ListRegistryLoginsRequest],
) (*connect.Response[api.ListRegistryLoginsResponse], error) {
	out := &api.ListRegistryLoginsResponse{}
	for _, login := range s.Store.View().RegistryLogins() {
		login = proto.CloneOf(login)
		login.Sealed = nil
		out.Logins = append(out.Logins, login)
	}
	return connect.NewResponse(out), nil
}

// DeleteRegistryLogin removes the login for a registry and a pattern of stacks.
func (s *Server) DeleteRegistryLogin(
	ctx context.Context, r *connect.Request[api.DeleteRegistryLoginRequest],
) (*connect.Response[api.DeleteRegistryLoginResponse], error) {
	host, stacks, err := parseAndAuditLogin(ctx, r.Msg.Host, r.Msg.Stacks)
	if err != nil {
		return nil, err
	}
	v := s.Store.View()
	all := registry.Aliases(v.RegistryLogins(), host, stacks) // without the login for host itself
	// If there is no login under any name of the registry, the removal is still proposed, so that the state refuses it.
	if len(all) == 0 || v.RegistryLogin(host, stacks) != nil {
		all = append(all, &api.RegistryLogin{Host: host, Stacks: stacks})
	}
	return respond(&api.DeleteRegistryLoginResponse{}, s.removeLogins(ctx, all))
}

func (s *Server) removeLogins(ctx context.Context, logins []*api.RegistryLogin) error {
	for _, login := range logins {
		gone := &api.RemoveRegistryLogin{Host: login.Host, Stacks: login.Stacks}
		remove := &api.Command_RemoveRegistryLogin{RemoveRegistryLogin: gone}
		if _, err := s.propose(ctx, &api.Command{Kind: remove}); err != nil {
			return err
		}
	}
	return nil
}

// parseAndAuditLogin parses the host and the pattern of a request, and puts them into its audit entry.
func parseAndAuditLogin(ctx context.Context, address, pattern string) (host, stacks string, err error) {
	host, badHost := registry.ParseHost(address)
	stacks, badPattern := registry.ParsePattern(pattern)
	if err := errors.Join(badHost, badPattern); err != nil {
		return "", "", invalid("%v", err)
	}
	entry := &api.AuditEntry{About: "registry " + host}
	if stacks != "" {
		entry.Detail = "for stacks " + stacks
	}
	audit.Describe(ctx, entry)
	return host, stacks, nil
}
