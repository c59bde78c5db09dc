package clusterapi

import (
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/backup/target"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
)

// PutBackupTarget tests a target on all nodes, and stores it.
func (s *Server) PutBackupTarget(
	ctx context.Context, r *connect.Request[api.PutBackupTargetRequest],
) (*connect.Response[api.PutBackupTargetResponse], error) {
	s.testingTarget.Lock() // no other target is stored between this test and its commit
	defer s.testingTarget.Unlock()
	v := s.Store.View()
	c, err := target.NewChange(v, s.Key, r.Msg, ca.From(ctx).ID)
	if err != nil {
		return nil, invalid("%v", err)
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: c.Target.Url})
	out, err := c.Test(ctx, v, s.Nodes, s.NodeID)
	if err == nil {
		err = c.CheckSince(v, s.Store.View()) // for example, a backup may have gone to the old URL during the test
	}
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	// The test has found repositories empty, and the operator has accepted that with --replace. The rows of their
	// backups have to go, so that the repositories can be created again.
	if len(c.Lost) > 0 {
		if _, err := s.propose(ctx, backup.Command(&api.ChangeBackups{Delete: c.Lost})); err != nil {
			return nil, err
		}
	}
	if !c.Unchanged {
		put := &api.Command{Kind: &api.Command_PutBackupTarget{PutBackupTarget: c.Target}}
		if _, err := s.propose(ctx, put); err != nil {
			return nil, err
		}
	}
	out.Target = withoutSecrets(s.Store.View().BackupTarget(c.Target.Name))
	return connect.NewResponse(out), nil
}

func withoutSecrets(t *api.BackupTarget) *api.BackupTarget {
	t = proto.CloneOf(t)
	if t != nil {
		t.Sealed = nil
	}
	return t
}

// ListBackupTargets returns all targets without their secrets.
func (s *Server) ListBackupTargets(
	context.Context, *connect.Request[api.ListBackupTargetsRequest],
) (*connect.Response[api.ListBackupTargetsResponse], error) {
	out := &api.ListBackupTargetsResponse{}
	for _, t := range s.Store.View().BackupTargets() {
		out.Targets = append(out.Targets, withoutSecrets(t))
	}
	return connect.NewResponse(out), nil
}

// DeleteBackupTarget removes a target and the rows of its backups.
func (s *Server) DeleteBackupTarget(
	ctx context.Context, r *connect.Request[api.DeleteBackupTargetRequest],
) (*connect.Response[api.DeleteBackupTargetResponse], error) {
	audit.Describe(ctx, &api.AuditEntry{Detail: s.Store.View().BackupTarget(r.Msg.Name).GetUrl()})
	remove := &api.Command_RemoveBackupTarget{RemoveBackupTarget: &api.RemoveBackupTarget{Name: r.Msg.Name}}
	_, err := s.propose(ctx, &api.Command{Kind: remove})
	return respond(&api.DeleteBackupTargetResponse{}, err)
}

// GetRecoveryKey returns the secrets of a target, once the audit trail has the request.
func (s *Server) GetRecoveryKey(
	ctx context.Context, r *connect.Request[api.GetRecoveryKeyRequest],
) (*connect.Response[api.GetRecoveryKeyResponse], error) {
	v := s.Store.View()
	t := v.BackupTarget(r.Msg.Name)
	if t == nil {
		return nil, notFound(v, "backup target", r.Msg.Name)
	}
	if err := s.storeAuditEntry(ctx); err != nil {
		return nil, err
	}
	secrets, err := target.Secrets(s.Key, t)
	if err != nil {
		return nil, connect.NewError(connect.CodeInternal, err)
	}
	return connect.NewResponse(&api.GetRecoveryKeyResponse{Target: withoutSecrets(t), Secrets: secrets}), nil
}
