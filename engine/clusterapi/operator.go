package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
)

var errNoOperator = errors.New("only operators have an operator's certificate")

// AddOperator adds an operator and returns credentials for the operator's key.
func (s *Server) AddOperator(
	ctx context.Context, r *connect.Request[api.AddOperatorRequest],
) (*connect.Response[api.OperatorCredentials], error) {
	m := r.Msg
	o, err := operatorRow(m, ca.From(ctx).ID)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if old := s.Store.View().Operator(m.Name); old != nil && old.KeyDigest != o.KeyDigest {
		// Released versions of `orch bootstrap` look for the words "exists, with another key".
		return nil, connect.NewError(connect.CodeAlreadyExists,
			fmt.Errorf("operator %q already exists, with another key: `orch operator rm` it first", m.Name))
	}
	life := ca.OperatorLife
	if m.Valid != nil {
		life = m.Valid.AsDuration()
	}
	if err := checkLife(life); err != nil { // before the operator is stored
		return nil, err
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: describeRights(o)})
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_PutOperator{PutOperator: o}}); err != nil {
		return nil, err
	}
	return s.credentials(o, m.Csr, life)
}

// describeRights returns an operator's role, and the stacks that it is limited to.
func describeRights(o *api.Operator) string {
	return strings.Join(append([]string{o.Role}, o.Stacks...), " ")
}

func (s *Server) credentials(
	o *api.Operator, csr []byte, life time.Duration,
) (*connect.Response[api.OperatorCredentials], error) {
	if err := checkLife(life); err != nil {
		return nil, err
	}
	return respond(s.Enroll.Operator(o, csr, ca.Subject{Life: life}))
}

func checkLife(life time.Duration) error {
	if life <= 0 {
		return invalid("a certificate can't be valid for %s", life)
	}
	return nil
}

func operatorRow(m *api.AddOperatorRequest, by string) (*api.Operator, error) {
	_, digest, err := ca.ParseRequest(m.Csr)
	switch {
	case err != nil:
		return nil, err
	case m.Name == "":
		return nil, errors.New("an operator needs a name")
	}
	if err := access.CheckRole(m.Role, m.Stacks); err != nil {
		return nil, err
	}
	return &api.Operator{
		Name: m.Name, Role: m.Role, KeyDigest: digest, CreatedAt: now(), CreatedBy: by, Stacks: m.Stacks,
	}, nil
}

// ListOperators returns all operators.
func (s *Server) ListOperators(
	context.Context, *connect.Request[api.ListOperatorsRequest],
) (*connect.Response[api.ListOperatorsResponse], error) {
	return connect.NewResponse(&api.ListOperatorsResponse{Operators: s.Store.View().Operators()}), nil
}

// DeleteOperator revokes an operator's access immediately.
func (s *Server) DeleteOperator(
	ctx context.Context, r *connect.Request[api.DeleteOperatorRequest],
) (*connect.Response[api.DeleteOperatorResponse], error) {
	if v := s.Store.View(); v.Operator(r.Msg.Name) == nil {
		return nil, notFound(v, "operator", r.Msg.Name)
	}
	_, err := s.propose(ctx, &api.Command{
		Kind: &api.Command_RemoveOperator{RemoveOperator: &api.RemoveOperator{Name: r.Msg.Name}},
	})
	return respond(&api.DeleteOperatorResponse{}, err)
}

// RenewOperator returns a new certificate for the calling operator's key.
func (s *Server) RenewOperator(
	ctx context.Context, r *connect.Request[api.RenewOperatorRequest],
) (*connect.Response[api.OperatorCredentials], error) {
	who := ca.From(ctx)
	o := s.Store.View().Operator(who.ID)
	if who.Local || o == nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errNoOperator)
	}
	if o.Login != "" {
		return nil, blocked("an operator who logged in through a provider must log in again")
	}
	_, digest, err := ca.ParseRequest(r.Msg.Csr)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if digest != o.KeyDigest {
		return nil, connect.NewError(connect.CodePermissionDenied, fmt.Errorf(
			"operator %q has a different key", o.Name))
	}
	return s.credentials(o, r.Msg.Csr, ca.OperatorLife)
}
