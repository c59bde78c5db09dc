package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

// task is the view of a task, which may have ended: its charts, its log, and a console for those who may enter it.
func (s *session) task(id string, q url.Values) content {
	var usage recent[api.GetUsageResponse]
	var explanation recent[api.Explanation]
	var details serviceDetails
	isWanted := func(task string) bool { return task == id }
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		t := taskNamed(cs.tasks.Tasks, id)
		s.loadExplanation(ctx, &explanation, id, t.GetStatus().GetState().String())
		for _, slot := range explanation.response.GetSlots() {
			t = cmp.Or(t, taskNamed(slot.Tasks, id))
		}
		if t == nil {
			stack, _ := spec.SplitServiceID(id)
			mayHaveExisted := strings.Contains(id, "#") && cs.stack(stack) != nil // an id without # names no task
			if mayHaveExisted && connect.CodeOf(explanation.err) == connect.CodeNotFound {
				return removedTask(id, q), nil
			}
			gone := connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no task %q", id))
			return nil, cmp.Or(explanation.err, error(gone))
		}
		var charts, console *tree.Element
		logClass := ""
		if t.Status.GetState() == api.TaskState_TASK_STATE_RUNNING {
			s.loadServiceUsage(ctx, &usage, t.ServiceId)
			s.loadDetails(ctx, &details, cs, t.ServiceId)
			charts = taskChartRow(usage, taskChartSpecs(usage.response, isWanted, commonMemoryLimit(details, t)))
			if cs.mayOpenConsole(t, details) {
				console = element("enter", "console", id)
				logClass = "span-7"
			}
		}
		return pageOf(append([]*tree.Element{
			taskHeading(cs, t).element(), taskProblem(t), charts, logCard(pathOf("task", id), q, logClass), console,
		}, diagnosisFolds(cs, id, explanation)...)...), nil
	}
}

// mayOpenConsole reports whether the operator may run commands in a task. An operator who is limited to some stacks
// also needs the grants for the task's version, which the service's details tell.
func (s *clusterState) mayOpenConsole(t *api.Task, details serviceDetails) bool {
	stack, _ := spec.SplitServiceID(t.ServiceId)
	if !s.may("console", stack) {
		return false
	}
	isLimited := len(s.info.Stacks) > 0
	if !isLimited {
		return true
	}
	return details.err == nil && !slices.Contains(details.response.GetClosedVersions(), t.Version)
}

// removedTask is the view of a task that the cluster no longer lists.
func removedTask(id string, q url.Values) *tree.Element {
	n := notice{Tone: idle, Title: link{Text: "The cluster has no record of this task"},
		Text: []string{"If it has ended and was removed, its node keeps the log for up to 7 days."}}
	return pageOf(heading{Title: taskName(id)}.element(), n.element("problem"), logCard(pathOf("task", id), q, ""))
}

// taskNamed returns the task with an id, or nil.
func taskNamed(tasks []*api.Task, id string) *api.Task {
	return cli.First(tasks, func(t *api.Task) bool { return t.Id == id })
}

func taskHeading(cs *clusterState, t *api.Task) heading {
	node := cs.tasks.NodeNames[t.NodeId]
	return heading{Title: taskName(t.Id), State: attemptBadge(t), Facts: []fact{
		{"Role", cell{Text: rolesText(t)}},
		{"Node", cell{Text: node, Address: pathOf("node", node)}},
		{"Image", cell{Text: spec.ShortImage(cs.tasks.Images[t.Id]), IsCode: true}},
		{"Address", cell{Text: t.Status.GetAddress(), IsCode: true}},
		{"Started", cell{Text: render.ClockTime(t.Status.GetStartedAt())}},
		{"Exit code", cell{Text: strings.TrimSuffix(render.ExitCode(t), "-")}},
	}}
}

// taskProblem returns the notice that says what a task waits for or why it has ended, or nil.
func taskProblem(t *api.Task) *tree.Element {
	why, b := api.TaskReason(t), attemptBadge(t)
	if why == "" {
		return nil
	}
	n := notice{Tone: b.Tone, Title: link{Text: capitalized(b.Text)}, Text: []string{why}}
	if b.Tone == good {
		n.Tone, n.Title.Text = idle, "Note"
	}
	return n.element("problem")
}
