package registry

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/spec"
	"orch/engine/state"
)

// Runs reports whether a node, given by id, has a task of a stack that hasn't ended, or starts one to restore or verify
// a backup. Such a node may have the stack's logins.
func Runs(v state.View, node, stack string) bool {
	if slices.ContainsFunc(v.ScratchServices(node), func(svc *api.Service) bool { return svc.Stack == stack }) {
		return true
	}
	return slices.ContainsFunc(v.TasksOn(node), func(t *api.Task) bool {
		of, _ := spec.SplitServiceID(t.ServiceId)
		return of == stack && state.Live(t)
	})
}

// MayTry reports whether a node may be sent a login in order to try it. That holds if it could get the login anyway:
// as an engine, or because it runs a stack that uses it.
func MayTry(v state.View, n *api.Node, login *api.RegistryLogin) bool {
	if n.Role == api.RoleEngine {
		return true
	}
	logins := v.RegistryLogins()
	return slices.ContainsFunc(v.TasksOn(n.Id), func(t *api.Task) bool {
		stack, _ := spec.SplitServiceID(t.ServiceId)
		used := Select(logins, login.Host, stack)
		return state.Live(t) && used != nil && used.Stacks == login.Stacks
	})
}

// CanDeploy reports whether a caller may deploy a stack. Such a caller could send its tasks, and so its logins, to any
// node anyway. Other callers must not get a login sent to a node of their choice, although they may plan the stack.
func CanDeploy(v state.View, id ca.Identity, stack string) bool {
	if id.Role == ca.Operator && !id.Local {
		if role := v.Operator(id.ID).GetRole(); role != api.RoleAdmin && role != api.RoleDeploy {
			return false
		}
	}
	return access.MayChange(v, id, stack) == nil
}

// Server gives nodes the credentials for their pulls.
type Server struct {
	View func() state.View
	Key  seal.Key
}

// GetRegistryCredential implements ImageService. A response without a credential means that there is no login. A
// follower that lags may know neither the caller's task nor a login that was stored just before it. So without a task
// it returns an error, which makes the node ask another engine.
func (s Server) GetRegistryCredential(
	ctx context.Context, r *connect.Request[api.GetRegistryCredentialRequest],
) (*connect.Response[api.GetRegistryCredentialResponse], error) {
	v := s.View()
	if !Runs(v, ca.From(ctx).ID, r.Msg.Stack) {
		return nil, connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf("this node has no task of stack %q", r.Msg.Stack))
	}
	c, err := Open(s.Key, Select(v.RegistryLogins(), r.Msg.Host, r.Msg.Stack))
	if err != nil {
		return nil, connect.NewError(connect.CodeDataLoss, err)
	}
	return connect.NewResponse(&api.GetRegistryCredentialResponse{Credential: c}), nil
}
