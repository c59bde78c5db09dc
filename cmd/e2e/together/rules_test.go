package together

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// The rules in this file hold after each entry. They use none of the code that enforces them.

// checkClaims returns an error if two running stacks have one port or hostname, unless one of them takes it over.
func checkClaims(v state.View) error {
	running := slices.DeleteFunc(v.Services(), func(s *api.Service) bool {
		return s.Removed || v.Stack(s.Stack).GetStopped() || v.Stack(s.Stack).GetRemoved()
	})
	for i, a := range running {
		for _, b := range running[:i] {
			if claim := sharedClaim(a, b); a.Stack != b.Stack && claim != "" {
				return fmt.Errorf("two stacks have one claim: %s and %s have %s", a.Id, b.Id, claim)
			}
		}
	}
	return nil
}

func sharedClaim(a, b *api.Service) string {
	for _, p := range a.Spec.Ports {
		isSame := func(q *api.PortSpec) bool { return q.Publish == p.Publish }
		if p.Publish > 0 && slices.ContainsFunc(b.Spec.Ports, isSame) {
			return fmt.Sprint("port ", p.Publish)
		}
	}
	for _, p := range a.Spec.Routes {
		for _, q := range b.Spec.Routes {
			if p.Host == q.Host && p.TakeOver != b.Stack && q.TakeOver != a.Stack {
				return p.Host
			}
		}
	}
	return ""
}

// isAsked reports whether the entry that is being applied may give up or choose the data of a row.
func (c *cluster) isAsked(row *api.Volume) bool {
	switch c.caller.method {
	case "RenameVolume":
		return true
	case "RemoveVolume", "UndeleteVolume", "PurgeVolume", "AdoptVolume", "AbandonVolume", "DeleteNode", "RestoreVolume":
		return true
	}
	v := c.State.View()
	st := c.before.Stack(row.Stack())
	isRewound := func(row *api.Volume) bool {
		return !row.InTrash() && state.VolumeSnapshotOf(c.before.Volume(row.Key())) != nil
	}
	isDisposable := c.previews[row.Stack()] || c.disposable[row.Id]
	return isDisposable && (st == nil || st.Removed) ||
		c.rewinds[row.Stack()] && slices.ContainsFunc(v.Copies(row.Id), isRewound)
}

// The grants that the features of testdata/app.star need.
const bindGrant, secretGrant, registryGrant = "bind-ro:/etc/node", "secret:key", "registry:127.0.0.1:5000"

// missingGrant returns a grant that the team lacks for a task, or "".
func missingGrant(v state.View, task *api.TaskSpec) string {
	lacks := func(grant string) bool { return !slices.Contains(v.Allowance(team).GetGrants(), grant) }
	isBind := func(m *api.Mount) bool { return m.Type == api.MountBind }
	isKey := func(s *api.FileRef) bool { return isClusterKey(v, s) }
	switch {
	case slices.ContainsFunc(task.GetMounts(), isBind) && lacks(bindGrant):
		return bindGrant
	case slices.ContainsFunc(task.GetSecrets(), isKey) && lacks(secretGrant):
		return secretGrant
	}
	return ""
}

// checkGrants returns an error if an entry of the team changes what isn't theirs, or the code or data of a service for
// which they lack a grant.
func checkGrants(before, after state.View, method string, deltas []state.Delta) error {
	for _, d := range deltas {
		row := d.After
		if row == nil {
			row = d.Before
		}
		if !isOfTeam(row) && !isOwnMaintenance(before, d) {
			return fmt.Errorf("the team changes what isn't theirs: %s changes %T %[2]v", method, row)
		}
		for _, svc := range affected(before, after, method, d) {
			if grant := missingGrant(before, svc.Task); grant != "" {
				return fmt.Errorf("the team exceeds its grants with %s: %s needs %s", method, svc.Name, grant)
			}
		}
	}
	return nil
}

// affected returns the services that get other code or data through a change.
func affected(before, after state.View, method string, d state.Delta) (all []*api.ServiceSpec) {
	switch row := d.After.(type) {
	case *api.Release:
		for _, svc := range row.Spec.GetServices() {
			if d.Before == nil && !proto.Equal(svc.Task, before.Service(row.Stack+"/"+svc.Name).GetSpec().GetTask()) {
				all = append(all, svc)
			}
		}
	case *api.Volume:
		replaces := slices.Contains([]string{"ImportVolume", "RestoreVolume", "UndeleteVolume", "AdoptVolume"}, method)
		mounts := func(m *api.Mount) bool { return m.Source == row.Name() }
		for _, svc := range after.ServicesOf(row.Stack()) {
			if replaces && !svc.Removed && slices.ContainsFunc(svc.Spec.Task.Mounts, mounts) {
				all = append(all, svc.Spec)
			}
		}
	}
	return all
}

// isOfTeam reports whether the team may change a row.
func isOfTeam(row any) bool {
	switch row := row.(type) {
	case *api.AuditEntry, *api.Bundle:
		return true
	case *api.SecretValue: // any release deletes the old values that nothing uses
		return strings.HasPrefix(row.Stack, teamPrefix) || row.Stack == "" && !row.Current
	case interface{ GetStack() string }:
		return strings.HasPrefix(row.GetStack(), teamPrefix)
	case interface{ GetSubject() string }:
		return strings.HasPrefix(row.GetSubject(), teamPrefix)
	case interface{ GetId() string }:
		return strings.HasPrefix(row.GetId(), teamPrefix)
	case interface{ GetName() string }:
		return strings.HasPrefix(row.GetName(), teamPrefix)
	}
	return false
}

// isOwnMaintenance reports whether a change only starts or ends the maintenance of hostnames that no other running
// stack has.
func isOwnMaintenance(v state.View, d state.Delta) bool {
	before, _ := d.Before.(*api.RouteSettings)
	after, ok := d.After.(*api.RouteSettings)
	for _, svc := range v.Services() {
		for _, r := range svc.Spec.Routes {
			has := func(m *api.Maintenance) bool { return m.Host == r.Host }
			ok = ok && (isOfTeam(svc) || v.Idle(svc) ||
				slices.ContainsFunc(before.GetMaintenance(), has) == slices.ContainsFunc(after.Maintenance, has))
		}
	}
	return ok && before.GetHttpPort() == after.GetHttpPort()
}

// checkQuery returns an error if the team has a node look up an image, or open a task, for which it lacks a grant.
func checkQuery(v state.View, query *api.Ask) error {
	if q := query.GetImage(); strings.HasPrefix(q.GetImage(), "127.") && !q.LocalOnly &&
		!slices.Contains(v.Allowance(team).GetGrants(), registryGrant) {
		return fmt.Errorf("the team has a node contact a registry: %s", q.Image)
	}
	t := v.Task(query.GetTunnel().GetTaskId())
	if t != nil && (!isOfTeam(t) || missingGrant(v, v.Version(t.ServiceId, t.Version).GetTask()) != "") {
		return fmt.Errorf("the team enters a task without a grant: %s", t.Id)
	}
	return nil
}
