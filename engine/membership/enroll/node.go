package enroll

import (
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// TokenLife is the default lifetime of a join token.
const TokenLife = time.Hour

// Token creates a join token.
func (s *Server) Token(ctx context.Context, r *api.CreateTokenRequest, by string) (*api.CreateTokenResponse, error) {
	role := ca.Role(r.Role)
	if role != ca.Engine && role != ca.Agent {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("a token's role is engine or agent, not %q", r.Role))
	}
	life := TokenLife
	if r.Valid != nil {
		life = r.Valid.AsDuration()
		if life <= 0 {
			return nil, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("a token can't be valid for %s", life))
		}
	}
	if r.Rotate { // all earlier tokens for this role become invalid
		if err := s.propose(ctx, removeTokens(&api.RemoveTokens{Role: r.Role})); err != nil {
			return nil, err
		}
	}
	// This only tidies up: Join refuses an expired token anyway.
	if err := s.propose(ctx, removeTokens(&api.RemoveTokens{Expired: true})); err != nil {
		return nil, err
	}
	v := s.Store.View()
	t := ca.NewToken(role, ca.Digest(v.Cluster().GetTrust().GetCurrent().GetCertificate()))
	now := time.Now()
	row := &api.JoinToken{
		Id: t.ID, Role: r.Role, Hash: t.Hash(), CreatedAt: timestamppb.New(now),
		ExpiresAt: timestamppb.New(now.Add(life)), CreatedBy: by,
	}
	if err := s.propose(ctx, &api.Command{Kind: &api.Command_PutToken{PutToken: row}}); err != nil {
		return nil, err
	}
	return &api.CreateTokenResponse{Token: t.String(), Engines: Engines(v), ExpiresAt: row.ExpiresAt}, nil
}

func removeTokens(r *api.RemoveTokens) *api.Command {
	return &api.Command{Kind: &api.Command_RemoveTokens{RemoveTokens: r}}
}

// Join implements api.NodeService. It admits the host that has a valid token.
func (s *Server) Join(
	ctx context.Context, r *connect.Request[api.JoinRequest],
) (*connect.Response[api.Membership], error) {
	m := r.Msg
	t, err := ca.ParseToken(m.Token)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	row := s.Store.View().Token(t.ID)
	switch {
	case row == nil || !t.Matches(row.Hash) || row.Role != string(t.Role):
		return nil, connect.NewError(connect.CodePermissionDenied,
			errors.New("the join token is not, or no longer, valid: `orch cluster token` makes a new one"))
	case time.Now().After(row.ExpiresAt.AsTime()):
		return nil, connect.NewError(connect.CodePermissionDenied, fmt.Errorf(
			"the join token expired at %s: `orch cluster token` makes a new one",
			row.ExpiresAt.AsTime().Format(time.RFC3339)))
	}
	// An existing node keeps its role: tokens don't promote it. Admit refuses another key for its id.
	role := row.Role
	if n := s.Store.View().Node(m.NodeId); n != nil {
		role = n.Role
	}
	audit.Describe(ctx, &api.AuditEntry{
		By: "node " + m.Name, Detail: api.RoleName(role) + ", with a token created by " + row.CreatedBy,
	})
	out, err := s.Admit(ctx, &api.AdmitRequest{
		Csr: m.Csr, NodeId: m.NodeId, Name: m.Name, Role: role, EngineAddress: m.EngineAddress,
	})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(out), nil
}

// Renew implements api.NodeService. Package access has checked that the caller has the node's key.
func (s *Server) Renew(
	ctx context.Context, r *connect.Request[api.RenewRequest],
) (*connect.Response[api.Membership], error) {
	out, err := s.Sign(ca.From(ctx).ID, r.Msg.Csr)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(out), nil
}

// Announce implements api.NodeService. It also updates the engine's address.
func (s *Server) Announce(
	ctx context.Context, r *connect.Request[api.AnnounceRequest],
) (*connect.Response[api.AnnounceResponse], error) {
	r.Msg.NodeId = ca.From(ctx).ID // the certificate says who it is, whatever the message claims
	if err := s.Move(ctx, r.Msg.NodeId, r.Msg.Address); err != nil {
		return nil, err
	}
	s.Announced(r.Msg)
	return connect.NewResponse(&api.AnnounceResponse{
		Membership: Membership(s.Store.View(), r.Msg.NodeId), Now: timestamppb.Now(),
	}), nil
}

// Move sets the address at which other nodes reach an engine, if it has changed.
func (s *Server) Move(ctx context.Context, engine, address string) error {
	n := s.Store.View().Node(engine)
	if n == nil || n.EngineAddress == address {
		return nil
	}
	return s.propose(ctx, setNode(&api.SetNode{Id: n.Id, EngineAddress: address}))
}

func setNode(set *api.SetNode) *api.Command {
	return &api.Command{Kind: &api.Command_SetNode{SetNode: set}}
}

// unlockName is the name under which the unlock key is sealed.
const unlockName = "unlock"

// Keys implements api.NodeService. An engine that has just joined gets the cluster's keys this way.
// Package access only lets engines call it.
func (s *Server) Keys(context.Context, *connect.Request[api.KeysRequest]) (*connect.Response[api.KeysResponse], error) {
	out := &api.KeysResponse{DataKey: s.Key[:]}
	var err error
	if out.UnlockKey, err = s.UnlockKey(s.Store.View()); err != nil {
		return nil, err
	}
	return connect.NewResponse(out), nil
}

// UnlockKey returns the key with which engines lock their keys, or nil if autolock is off.
func (s *Server) UnlockKey(v state.View) ([]byte, error) {
	sealed := v.Cluster().GetUnlockKey()
	if len(sealed) == 0 {
		return nil, nil
	}
	return s.Key.Open(unlockName, sealed)
}

// SetUnlockKey makes all engines lock their keys with key, or turns autolock off if key is nil.
func (s *Server) SetUnlockKey(ctx context.Context, key []byte) error {
	set := &api.SetCluster{Generation: s.Store.View().Cluster().GetGeneration(), ClearUnlockKey: key == nil}
	if key != nil {
		var err error
		if set.UnlockKey, err = s.Key.Seal(unlockName, key); err != nil {
			return err
		}
	}
	return s.propose(ctx, &api.Command{Kind: &api.Command_SetCluster{SetCluster: set}})
}

// Leave implements api.NodeService. It returns once a leaving engine has no vote any more.
func (s *Server) Leave(
	ctx context.Context, r *connect.Request[api.LeaveRequest],
) (*connect.Response[api.LeaveResponse], error) {
	id := ca.From(ctx).ID
	if err := CheckNoVolumes(s.Store.View(), id); err != nil && !r.Msg.AbandonVolumes {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	// --abandon-volumes doesn't override the next two checks.
	if err := checkOtherReplicas(s.Store.View(), id); err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if err := checkAtMostOne(s.Store.View(), id); err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if err := s.remove(ctx, &api.RemoveNode{Id: id, AbandonVolumes: r.Msg.AbandonVolumes}); err != nil {
		return nil, err
	}
	if err := s.AwaitRemoval(ctx, id); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable,
			fmt.Errorf("this node was removed, but its engine still has a vote: %w", err))
	}
	return connect.NewResponse(&api.LeaveResponse{}), nil
}

// remove removes a node that leaves, unless the other engines need it.
func (s *Server) remove(ctx context.Context, r *api.RemoveNode) error {
	s.Departing.Lock() // held until the commit, so that the check of the next engine counts this departure
	defer s.Departing.Unlock()
	if err := s.PrepareToLeave(r.Id); err != nil {
		return Refusal(fmt.Errorf("this node can't leave: %w", err))
	}
	if r.AbandonVolumes {
		audit.Describe(ctx, &api.AuditEntry{Detail: "abandoning its volumes"})
	}
	return s.propose(ctx, &api.Command{Kind: &api.Command_RemoveNode{RemoveNode: r}})
}
