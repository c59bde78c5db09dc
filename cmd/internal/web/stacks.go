package web

import (
	"context"
	"fmt"
	"net/url"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/verdict"
)

// stacks is the view of all stacks.
func (s *session) stacks(q url.Values) content {
	var sources map[string]runningSource // of the stacks that were shown last
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		ctx, cancel := context.WithTimeout(ctx, recentTimeout) // for all sources
		defer cancel()
		cached := sources
		sources = map[string]runningSource{}
		t := table{Columns: []string{"Stack", "State", "Release", "Commit", "Tasks", "URLs"}, Empty: noStacks}
		all := urgentFirst(cs.stacks, rowsPerPage, func(st *api.StackStatus) tone { return stackBadge(st).Tone })
		list := pagedTable(t, "page", all, q, func(st *api.StackStatus) row {
			c, source := stackCardOf(st), cached[st.Stack]
			commit := source.commitCell(ctx, s.client, st)
			sources[st.Stack] = source
			return row{st.Stack, []cell{
				{Text: st.Stack, Address: c.Name.Address}, {State: c.State, Note: c.Why}, {Text: fmt.Sprint(c.Release)},
				commit, {Text: readyTasks(st)}, {Links: c.URLs},
			}}
		})
		return pageOf(heading{Title: "Stacks"}.element(), list), nil
	}
}

var noStacks = empty{
	Title: "Deploy your first stack", Code: "orch deploy PLAYBOOK",
	Text: "A stack is a set of services that a playbook describes. `orch new` writes a playbook to start with, and " +
		"`orch deploy` deploys it. The stack appears here as it starts.",
}

// readyTasks says how many tasks of a stack's services are ready.
func readyTasks(st *api.StackStatus) string {
	var ready, want int32
	for _, svc := range st.Services {
		if svc.Mode != api.ModeJob {
			ready += svc.Ready
			want += svc.Want
		}
	}
	if want == 0 && verdict.OfStack(st).Health.State == api.HealthAsleep {
		return "none while it sleeps"
	}
	return fmt.Sprintf("%d of %d ready", ready, want)
}
