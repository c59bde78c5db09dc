package clusterapi

import (
	"context"
	"io"
	"os"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enroll"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/store/backup"
)

func now() *timestamppb.Timestamp { return timestamppb.Now() }

// RotateCA starts the replacement of the cluster's CA.
func (s *Server) RotateCA(
	ctx context.Context, _ *connect.Request[api.RotateCARequest],
) (*connect.Response[api.RotateCAResponse], error) {
	return respond(&api.RotateCAResponse{}, s.Enroll.Rotate(ctx))
}

// Autolock turns the lock of the engines' keys on or off, or rotates the unlock key. It returns the
// key in force.
func (s *Server) Autolock(
	ctx context.Context, r *connect.Request[api.AutolockRequest],
) (*connect.Response[api.AutolockResponse], error) {
	old, err := s.Enroll.UnlockKey(s.Store.View())
	if err != nil {
		return nil, err
	}
	key := datadir.UnlockKey(old)
	switch {
	case r.Msg.Off:
		key = nil
	case len(old) == 0 || r.Msg.Rotate:
		key = datadir.NewUnlockKey()
	}
	if string(key) != string(old) {
		if err := s.Enroll.SetUnlockKey(ctx, key); err != nil {
			return nil, err
		}
	} else if len(key) > 0 { // nothing changes, but the response reveals the key
		audit.Describe(ctx, &api.AuditEntry{Did: "read", About: "the unlock key"})
		if err := s.storeAuditEntry(ctx); err != nil {
			return nil, err
		}
	}
	return connect.NewResponse(&api.AutolockResponse{Key: key.String()}), nil
}

// UnlockKey returns the unlock key, or "" if autolock is off. It reveals nothing until its audit entry is stored.
func (s *Server) UnlockKey(
	ctx context.Context, _ *connect.Request[api.UnlockKeyRequest],
) (*connect.Response[api.UnlockKeyResponse], error) {
	if err := s.storeAuditEntry(ctx); err != nil {
		return nil, err
	}
	key, err := s.Enroll.UnlockKey(s.Store.View())
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.UnlockKeyResponse{Key: datadir.UnlockKey(key).String()}), nil
}

// chunkSize is the size of a message of a backup, in bytes.
const chunkSize = 256 << 10

// auditTimeout is how long a backup waits for its audit entry.
const auditTimeout = 2 * time.Second

// Backup streams a backup of the cluster.
func (s *Server) Backup(
	ctx context.Context, _ *connect.Request[api.BackupRequest], out *connect.ServerStream[api.BackupChunk],
) error {
	auditCtx, cancel := context.WithTimeout(ctx, auditTimeout)
	// A cluster that can't commit anything must still be able to hand out a backup.
	if err := s.storeAuditEntry(auditCtx); err != nil {
		s.Logger.Warn("the audit lacks a backup", "operator", ca.From(ctx).ID, "error", err)
	}
	cancel()
	r, w := io.Pipe()
	go func() { w.CloseWithError(backup.Write(w, s.Store.View(), s.Key, s.Version)) }() // ends when r is closed
	defer r.Close()
	buf := make([]byte, chunkSize)
	for {
		n, err := io.ReadFull(r, buf)
		if n > 0 {
			if err := out.Send(&api.BackupChunk{Data: buf[:n]}); err != nil {
				return err
			}
		}
		if err == io.EOF || err == io.ErrUnexpectedEOF { // the last chunk is shorter
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Info returns the status of the cluster and its engines.
func (s *Server) Info(
	ctx context.Context, _ *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	v := s.Store.View()
	leader, _ := s.Store.Leader()
	c := proto.CloneOf(v.Cluster())
	if c != nil { // leave out the keys, and what isn't part of the status
		c.Trust = nil
		c.UnlockKey = nil
		c.Removed = nil
		c.Login = nil
	}
	info := &api.InfoResponse{
		Cluster: c, Leader: leader, Version: s.Version, AppliedIndex: v.Index(), Pid: int32(os.Getpid()),
		Engines: s.Engines.Engines(), Trust: enroll.Progress(v), Autolock: len(v.Cluster().GetUnlockKey()) > 0,
		NodeId: s.NodeID, Role: roleOf(v, ca.From(ctx)),
	}
	if id := ca.From(ctx); !id.Local {
		info.Stacks = v.Operator(id.ID).GetStacks()
		info.MaxTtl = v.Allowance(holderOf(ctx, v)).GetTtl()
	}
	if s.Condition != nil {
		s.Condition(info)
	}
	return connect.NewResponse(info), nil
}

// roleOf returns the role of an operator.
func roleOf(v state.View, id ca.Identity) string {
	if id.Local {
		return api.RoleAdmin
	}
	return v.Operator(id.ID).GetRole()
}
