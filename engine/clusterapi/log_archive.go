package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/engine/state"
	"orch/internal/bytesize"
)

// The state only keeps the last few tasks of each slot, but nodes archive the logs of tasks for longer. A removed task
// is one whose row is gone, so only its node knows of it.

// SetLogArchive changes how much each node keeps of the logs of ended tasks.
func (s *Server) SetLogArchive(
	ctx context.Context, r *connect.Request[api.SetLogArchiveRequest],
) (*connect.Response[api.SetLogArchiveResponse], error) {
	size := r.Msg.Size
	if size == nil || (*size > 0 && *size < 1<<20) { // a forgotten unit would delete all logs
		return nil, invalid("the log archive needs a size of at least 1 MiB, such as 500M or 2G, or 0 to keep no logs")
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: bytesize.Format(*size)})
	set := &api.SetCluster{LogArchiveSize: size}
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_SetCluster{SetCluster: set}})
	return respond(&api.SetLogArchiveResponse{}, err)
}

// taskKey identifies a task. Its id alone doesn't, because a slot that is created again counts from 1.
type taskKey struct {
	id      string
	created int64 // as in api.LoggedTask
}

func keyOf(t *api.Task) taskKey { return taskKey{t.GetId(), t.GetCreatedAt().AsTime().UnixNano()} }

// loggedTask is a task whose log a node has.
type loggedTask struct {
	taskKey
	node string // id
	run  uint64
}

const (
	archivesLogs    = 12 // the command set since which agents archive logs
	listLogsTimeout = 3 * time.Second
	// maxTailedTasks is how far a request for just the newest lines goes back in each slot. A week of crashes would
	// otherwise bury them.
	maxTailedTasks = 6
	// maxSearchedTasks is how many removed tasks a search reads before it follows new lines, as the web UI does.
	maxSearchedTasks = 100
)

// isTail reports whether a request is for the last few lines, rather than for all or those since some time.
func isTail(m *api.LogsRequest) bool { return m.Tail >= 0 && m.Since == nil }

// isUnfilteredTail reports whether a request is for the newest lines, and doesn't search.
func isUnfilteredTail(m *api.LogsRequest) bool { return isTail(m) && m.Filter == nil }

// archiveQuery returns what to ask the nodes for a request, or nil if their archives can't add anything.
func archiveQuery(v state.View, m *api.LogsRequest) *api.LogsQuery {
	q := &api.LogsQuery{Of: logSubject(m)}
	stackName, _, _ := strings.Cut(q.Of, "/")
	stack := v.Stack(stackName)
	if stack == nil {
		return nil // checkLogSubject reports that
	}
	if v.Task(q.Of) != nil {
		return nil // the request is for one task, which the state still has
	}
	// Without old lines, the archives are only needed to tell a removed task from one that never existed.
	wantsOldLines := m.Tail != 0
	if !wantsOldLines && checkLogSubject(v, m) == nil {
		return nil
	}
	q.StackCreatedAt = stack.CreatedAt // this excludes an earlier stack with the same name
	if job := jobOf(v, m); job != nil {
		if hasRunInState(v, job, m) {
			return nil
		}
		q.Run = m.Run
	}
	if isUnfilteredTail(m) {
		q.PerSlot = maxTailedTasks
	}
	return q
}

// hasRunInState reports whether a request is for the newest run of a job, and the state still has that run's tasks.
func hasRunInState(v state.View, job *api.Service, m *api.LogsRequest) bool {
	newest := newestRun(job, v.TasksOf(job.Id))
	if newest == 0 {
		return false // no run is in progress, and no tasks are left
	}
	return !namesRun(m) || m.Run == newest
}

// listLogs asks all nodes, or the one with the id onlyNode, which of a request's tasks they have logs of. It also
// returns the names of the nodes that didn't answer, if requested lines may be missing because of that.
func (s *Server) listLogs(
	ctx context.Context, v state.View, m *api.LogsRequest, onlyNode string,
) (all []loggedTask, silent []string) {
	q := archiveQuery(v, m)
	if q == nil {
		return nil, nil
	}
	nodes := filter(v.Nodes(), func(n *api.Node) bool {
		return matchesFilter(onlyNode, n.Id) && state.AgentSet(n) >= archivesLogs
	})
	ctx, cancel := context.WithTimeout(ctx, listLogsTimeout)
	defer cancel()
	for _, reply := range askAll(ctx, s.Nodes, nodes, &api.Ask{What: &api.Ask_Logs{Logs: q}}) {
		if reply.err != nil {
			silent = append(silent, reply.node.Name)
		}
		for _, t := range reply.answer.GetLogs() {
			all = append(all, loggedTask{taskKey{t.Id, t.Created}, reply.node.Id, t.Run})
		}
	}
	if len(silent) > 0 && isUnfilteredTail(m) && len(subjectTasks(v, m)) > 0 {
		return all, nil // the current tasks have the newest lines
	}
	return all, silent
}

// describeSilence says that one or more nodes didn't answer.
func describeSilence(silent []string) string {
	who := "node " + slices.Min(silent)
	if len(silent) > 1 {
		who += fmt.Sprintf(" and %d more", len(silent)-1)
	}
	return who + " didn't answer"
}

// removedTasks returns the listed tasks that a request selects and that the state no longer has, newest first.
// It sorts listed in place.
func removedTasks(v state.View, m *api.LogsRequest, listed []loggedTask) (removed []loggedTask) {
	if len(listed) == 0 {
		return nil
	}
	slices.SortFunc(listed, func(a, b loggedTask) int { return cmp.Compare(b.created, a.created) })
	if m.Task != "" {
		listed = listed[:1] // a task's name stands for the newest task that had it
	}
	job := jobOf(v, m)
	countInSlot := map[string]int{}
	for _, t := range listed {
		slot, _, _ := strings.Cut(t.id, "#")
		countInSlot[slot]++ // the tasks in the state count toward the limit, too
		if keyOf(v.Task(t.id)) == t.taskKey {
			continue // the state still has it
		}
		if isUnfilteredTail(m) && countInSlot[slot] > maxTailedTasks {
			continue
		}
		if job != nil && t.run != listed[0].run {
			continue // only the newest listed run counts; if the request selects one, the nodes list no other
		}
		if job != nil && t.created < job.CreatedAt.AsTime().UnixNano() {
			continue // it belongs to an earlier job with the same name
		}
		removed = append(removed, t)
	}
	return removed
}

// archiveSearch is the removed tasks whose logs a request reads.
type archiveSearch struct {
	tasks    []loggedTask
	warnings []string // why others may be left out
}

// newArchiveSearch applies maxSearchedTasks to removed tasks, which are sorted newest first.
func newArchiveSearch(m *api.LogsRequest, removed []loggedTask, silentNodes []string) archiveSearch {
	search := archiveSearch{tasks: removed}
	if len(silentNodes) > 0 {
		search.warnings = []string{describeSilence(silentNodes) + ": the logs of removed tasks may be incomplete"}
	}
	isFollowedSearch := m.Follow && m.Filter != nil
	if isFollowedSearch && isTail(m) && len(removed) > maxSearchedTasks {
		search.tasks = removed[:maxSearchedTasks]
		search.warnings = append(search.warnings, fmt.Sprintf("only the newest %d of %d removed tasks were searched: "+
			"to search all, run `orch logs --grep` without --follow", maxSearchedTasks, len(removed)))
	}
	return search
}
