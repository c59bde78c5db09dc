package access

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// CheckRole returns what is wrong with an operator's role, and with the patterns of the stacks that it is limited to.
// An operator without patterns isn't limited.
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

// MayChange returns an error if an operator is limited to other stacks than this one. The empty name stands for the
// whole cluster. It doesn't look at the role, which is up to Check.
func MayChange(v state.View, id ca.Identity, stack string) error {
	if id.Role != ca.Operator || id.Local {
		return nil // nodes, and users of an engine's socket, are never limited to stacks
	}
	if v.Operator(id.ID) == nil { // it was removed, or has expired, since its request was admitted
		return deny("operator %q is no longer known to the cluster", id.ID)
	}
	patterns := v.Operator(id.ID).GetStacks()
	if Covers(patterns, stack) {
		return nil
	}
	what := "stack " + stack
	if stack == wholeCluster {
		what = "what belongs to the whole cluster"
	}
	return deny("operator %q may only change the stacks %s, not %s",
		id.ID, strings.Join(patterns, ", "), what)
}

// MaySee returns an error if an operator is limited to other stacks than this one, whatever its role.
func MaySee(v state.View, id ca.Identity, stack string) error {
	if MayChange(v, id, stack) == nil {
		return nil
	}
	what := "stack " + stack
	if stack == wholeCluster {
		what = "the whole cluster"
	}
	patterns := strings.Join(v.Operator(id.ID).GetStacks(), ", ")
	return deny("operator %q may only see the stacks %s, not %s", id.ID, patterns, what)
}

// isUnlimited reports whether a caller isn't limited to stacks.
func isUnlimited(v state.View, id ca.Identity) bool { return MayChange(v, id, wholeCluster) == nil }

// mayChangeAll returns an error unless an operator may change all these stacks. None is the whole cluster.
func mayChangeAll(v state.View, id ca.Identity, stacks []string) error {
	if len(stacks) == 0 {
		return MayChange(v, id, wholeCluster)
	}
	for _, stack := range stacks {
		if err := MayChange(v, id, stack); err != nil {
			return err
		}
	}
	return nil
}

// MayPropose returns an error if an operator may only change other stacks than a command does. A command that isn't
// listed here belongs to the whole cluster.
func MayPropose(v state.View, id ca.Identity, c *api.Command) error {
	stack := wholeCluster
	switch k := c.Kind.(type) {
	case *api.Command_Audited: // it only stores an audit entry
		return nil
	case *api.Command_PutRelease:
		return mayRelease(v, id, k.PutRelease)
	case *api.Command_ChangeVolumes:
		return mayChangeVolumes(v, id, k.ChangeVolumes)
	case *api.Command_ChangeBackups:
		return mayChangeBackups(v, id, k.ChangeBackups)
	case *api.Command_ChangeAcknowledgements:
		return mayChangeAcknowledgements(v, id, k.ChangeAcknowledgements)
	case *api.Command_SetMaintenance:
		return mayChangeAll(v, id, v.StacksServing(k.SetMaintenance.GetMaintenance().GetHost()))
	case *api.Command_PutImage:
		stack = k.PutImage.GetStack()
	case *api.Command_SetStack:
		stack = k.SetStack.Name
	case *api.Command_PutSecret:
		stack = k.PutSecret.Stack
	case *api.Command_RemoveSecret:
		stack, _ = spec.SplitServiceID(k.RemoveSecret.GetId()) // a secret's id has the same form
	case *api.Command_SignalRollout:
		stack, _ = spec.SplitServiceID(k.SignalRollout.ServiceId)
	case *api.Command_SetScale:
		stack, _ = spec.SplitServiceID(k.SetScale.ServiceId)
	case *api.Command_StartRun:
		stack, _ = spec.SplitServiceID(k.StartRun.ServiceId)
	case *api.Command_StartConsole:
		stack, _ = spec.SplitServiceID(k.StartConsole.ServiceId)
	case *api.Command_CancelRun:
		stack, _ = spec.SplitServiceID(k.CancelRun.ServiceId)
	}
	return MayChange(v, id, stack)
}

// mayRelease returns an error unless an operator may change all that a release changes: its stack, the secrets whose
// values it brings, and who gets the requests of its routes. Its images must not be another stack's either.
func mayRelease(v state.View, id ca.Identity, p *api.PutRelease) error {
	r := p.GetRelease()
	if err := MayChange(v, id, r.GetStack()); err != nil {
		return err
	}
	for _, secret := range p.GetSecrets() {
		if err := MayChange(v, id, secret.GetStack()); err != nil {
			return err
		}
	}
	if p.Volumes != nil {
		if err := mayChangeVolumes(v, id, p.Volumes); err != nil {
			return err
		}
	}
	if err := MayRoute(v, id, r.GetSpec()); err != nil {
		return err
	}
	return MayRunImages(v, id, r.GetSpec())
}

// mayChangeVolumes returns an error unless an operator may change the stacks of all rows in a change.
func mayChangeVolumes(v state.View, id ca.Identity, c *api.ChangeVolumes) error {
	rows := slices.Concat(c.GetPut(), c.GetDelete())
	if len(rows) == 0 || c.Recorded { // Recorded sets Cluster.VolumesRecorded, which belongs to no stack
		return MayChange(v, id, wholeCluster)
	}
	for _, row := range rows {
		if err := MayChange(v, id, row.Stack()); err != nil {
			return err
		}
	}
	return nil
}

// mayChangeBackups returns an error unless an operator may change the stacks of all rows in a change. So a restore
// needs both the stack of the backup and the one that gets the data.
func mayChangeBackups(v state.View, id ca.Identity, c *api.ChangeBackups) error {
	var stacks []string
	for _, b := range slices.Concat(c.GetPut(), c.GetDelete()) {
		stacks = append(stacks, api.StackOfSubject(b.Subject))
	}
	for _, run := range slices.Concat(c.GetPutRuns(), c.GetDeleteRuns()) {
		stacks = append(stacks, api.StackOfSubject(run.Subject))
	}
	if err := mayChangeAll(v, id, stacks); err != nil {
		return err
	}
	if c.GetVolumes() == nil {
		return nil
	}
	return mayChangeVolumes(v, id, c.Volumes)
}
