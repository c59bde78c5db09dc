package access

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// CheckRole returns what is wrong with an operator's role, and with the patterns of the stacks that it is limited to;
// none: it isn't.
func CheckRole(role string, stacks []string) error {
	switch {
	case !slices.Contains([]string{api.RoleAdmin, api.RoleDeploy, api.RoleView}, role):
		return fmt.Errorf("an operator's role is admin, deploy or view, not %q", role)
	case len(stacks) > 0 && role != api.RoleDeploy:
		return fmt.Errorf("only operators with the role deploy are limited to stacks, not those with %s", role)
	}
	for _, pattern := range stacks {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			return fmt.Errorf("invalid stack pattern %q: use a name or a pattern such as shop-*", pattern)
		}
	}
	return nil
}

// MayChange returns an error if an operator may only change other stacks than this one. Empty is what belongs to the
// whole cluster.
func MayChange(v state.View, id ca.Identity, stack string) error {
	if id.Role != ca.Operator || id.Local {
		return nil
	}
	patterns := v.Operator(id.ID).GetStacks()
	matches := func(pattern string) bool {
		ok, err := path.Match(pattern, stack)
		return ok && err == nil
	}
	if len(patterns) == 0 || stack != "" && slices.ContainsFunc(patterns, matches) {
		return nil
	}
	what := "stack " + stack
	if stack == "" {
		what = "what belongs to the whole cluster"
	}
	return refuse(connect.CodePermissionDenied, "", "operator %q may only change the stacks %s, not %s",
		id.ID, strings.Join(patterns, ", "), what)
}

// MayRotate returns an error unless an operator may change all stacks of a rotation. It is only checked at the start:
// the leader must be able to finish what has begun.
func MayRotate(v state.View, id ca.Identity, r *api.SecretRotation) error {
	if len(r.GetStacks()) == 0 {
		return MayChange(v, id, "")
	}
	for _, stack := range r.Stacks {
		if err := MayChange(v, id, stack); err != nil {
			return err
		}
	}
	return nil
}

// MayPropose returns an error if an operator may only change other stacks than a command does.
func MayPropose(v state.View, id ca.Identity, c *api.Command) error {
	stack := ""
	switch k := c.Kind.(type) {
	case *api.Command_Audited: // it is a record of what was allowed
		return nil
	case *api.Command_PutRelease:
		stack = k.PutRelease.GetRelease().GetStack()
	case *api.Command_PutSecretRotation:
		return MayRotate(v, id, k.PutSecretRotation.GetRotation())
	case *api.Command_ChangeVolumes:
		return mayChangeVolumes(v, id, k.ChangeVolumes)
	case *api.Command_PutImage:
		stack = k.PutImage.GetStack()
	case *api.Command_SetStack:
		stack = k.SetStack.Name
	case *api.Command_PutSecret:
		stack = k.PutSecret.Stack
	case *api.Command_SignalRollout:
		stack, _ = spec.SplitServiceID(k.SignalRollout.ServiceId)
	case *api.Command_StartRun:
		stack, _ = spec.SplitServiceID(k.StartRun.ServiceId)
	case *api.Command_CancelRun:
		stack, _ = spec.SplitServiceID(k.CancelRun.ServiceId)
	}
	return MayChange(v, id, stack)
}

// mayChangeVolumes returns an error unless an operator may change the stacks of all rows in a change.
func mayChangeVolumes(v state.View, id ca.Identity, c *api.ChangeVolumes) error {
	rows := slices.Concat(c.GetPut(), c.GetDelete())
	if len(rows) == 0 || c.Recorded {
		return MayChange(v, id, "")
	}
	for _, row := range rows {
		if err := MayChange(v, id, row.Stack()); err != nil {
			return err
		}
	}
	return nil
}
