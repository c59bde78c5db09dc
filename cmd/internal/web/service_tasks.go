package web

import (
	"net/url"
	"slices"
	"strings"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

// listedTasks is how many tasks a list shows until all are asked for.
const listedTasks = 50

// listEntry is a task or a run in the narrow list beside a log.
type listEntry struct {
	Name      link
	State     badge
	Details   []string // the empty ones are left out
	Reason    string
	IsNew     bool // as in tile
	IsCurrent bool // the log is of this entry
}

// Summary returns the details in one line.
func (e listEntry) Summary() string {
	return strings.Join(slices.DeleteFunc(slices.Clone(e.Details), func(d string) bool { return d == "" }), " · ")
}

// taskName returns the id of a task or a slot without its stack.
func taskName(id string) string {
	_, name := spec.SplitServiceID(id)
	return name
}

// rolesText returns the roles that a task has, or "".
func rolesText(t *api.Task) string { return strings.Join(t.Status.GetRoles(), ", ") }

// taskList returns the card with the tasks of the service at path. Those that aren't ready come first.
func taskList(
	cs *clusterState, tasks []*api.Task, usage *api.GetUsageResponse, path string, q url.Values,
) *tree.Element {
	c := card{Title: "Tasks", Class: "service-list span-4"}
	if len(tasks) == 0 {
		return c.element("tasks", empty{Title: "No tasks are running"}.element("tasks:empty"))
	}
	var troubled, ready []*api.Task
	for _, t := range tasks {
		if attemptBadge(t).Tone == good {
			ready = append(ready, t)
		} else {
			troubled = append(troubled, t)
		}
	}
	tasks, c.More = firstOf(append(troubled, ready...), listedTasks, q.Get("tasks") == "all", path+"?tasks=all")
	memory := taskMemory(usage)
	items := make([]*tree.Element, len(tasks))
	for i, t := range tasks {
		items[i] = element("task:"+t.Id, "service-entry", listEntry{
			Name: link{taskName(t.SlotId), pathOf("task", t.Id)}, State: attemptBadge(t), IsNew: cs.isNew(t),
			Details: []string{
				cs.tasks.Marks[t.Id], rolesText(t), cs.tasks.NodeNames[t.NodeId],
				spec.ShortImage(cs.tasks.Images[t.Id]), memory[t.Id],
			},
			Reason: api.TaskReason(t),
		})
	}
	return c.element("tasks", items...)
}

// taskMemory returns the memory that tasks use, with its unit, by their ids.
func taskMemory(usage *api.GetUsageResponse) map[string]string {
	all := map[string]string{}
	for _, n := range usage.GetNodes() {
		for _, t := range n.GetTasks() {
			all[t.TaskId] = sizeText(t.Memory)
		}
	}
	return all
}
