package web

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/control/status"
)

const (
	explanationLife = 3 * time.Second
	// healthEntries is the length of a health history. The view of the events has the rest.
	healthEntries = 20
)

// loadExplanation refreshes why a service or a task doesn't run. status is any text that changes with its state. If
// that differs from the last call's, the cached explanation is replaced at once.
func (s *session) loadExplanation(ctx context.Context, e *recent[api.Explanation], id, status string) {
	e.refresh(ctx, status, explanationLife, clients.Bind(s.client.Explain, &api.ExplainRequest{Id: id}))
}

// serviceProblem returns the notice that says why a service isn't as it should be, or nil. While some tasks serve, it
// leaves that to the notice of a rollout.
func serviceProblem(svc *api.ServiceStatus, b badge, e *api.Explanation, hasRolloutNotice bool) *tree.Element {
	n := notice{Tone: toneOf(svc.State)}
	shouldServe := svc.Want > 0 && n.Tone != idle
	isDown := shouldServe && svc.Ready == 0 && !svc.Converged // a service whose tasks have completed has converged
	isTroubled := n.Tone.needsAttention()
	switch {
	case b == unplaced:
		n.Tone, n.Title.Text = bad, svc.Name+" "+b.Text
	case isDown && (isTroubled || svc.LastFailure != ""):
		n.Tone, n.Title.Text = bad, svc.Name+" is down"
	case isDown && svc.State == api.ServiceWaiting:
		n.Title.Text = svc.Name + " can't start yet"
	case status.Symptom(svc) != "":
		n.Tone, n.Title.Text = bad, "Clients of "+svc.Name+" fail"
	case hasRolloutNotice && !isDown, svc.Converged && !isTroubled, n.Tone == idle:
		return serviceWarnings(svc) // its state is fine, or the rollout's notice explains it
	case svc.Ready >= svc.Want && svc.Failed:
		n.Title.Text = "The latest rollout did not succeed"
	default:
		n.Title.Text = fmt.Sprintf("%d of %s ready", svc.Ready, cli.Counted(int(svc.Want), "task"))
	}
	n.Text = serviceReasons(svc, e)
	return n.element("problem")
}

// serviceWarnings returns the notice for a service whose state needs no explanation, or nil if it has no warnings.
func serviceWarnings(svc *api.ServiceStatus) *tree.Element {
	texts := problemTexts(svc)
	if svc.Warning != "" {
		texts = append(texts, svc.Warning)
	}
	if len(texts) == 0 {
		return nil
	}
	return notice{Tone: warn, Title: link{Text: "Warning"}, Text: texts}.element("problem")
}

// serviceReasons returns the paragraphs that explain the state of a service. One reason often quotes another, which is
// then left out. e may be nil.
func serviceReasons(svc *api.ServiceStatus, e *api.Explanation) (texts []string) {
	add := func(prefix, text string) {
		if text != "" && !slices.ContainsFunc(texts, func(said string) bool { return strings.Contains(said, text) }) {
			texts = append(texts, prefix+text)
		}
	}
	add("", svc.Reason)
	add("Last failure: ", svc.LastFailure)
	for _, d := range e.GetDependencies() {
		add("It is waiting for "+d.Service+": ", d.Missing)
	}
	if slots := e.GetSlots(); len(texts) == 0 && len(slots) > 0 {
		add(taskName(slots[0].Id)+": ", slots[0].Reason)
	}
	texts = append(texts, problemTexts(svc)...)
	add("", svc.Warning)
	return texts
}

// problemTexts returns what goes wrong although a service's tasks look healthy, each with its advice.
func problemTexts(svc *api.ServiceStatus) []string {
	return mapped(svc.Problems, func(p *api.ServiceProblem) string {
		return p.Text + ". " + capitalized(p.Advice) + "."
	})
}

// diagnosisFolds returns the details that end the page of a service or a task. Those without entries are nil.
func diagnosisFolds(cs *clusterState, id string, e recent[api.Explanation]) []*tree.Element {
	return []*tree.Element{
		failedPart("attempts", e.err),
		foldedTable("attempts", "Attempts", attemptRows(e.response),
			"Task", "State", "Node", "Exit code", "Since", "Reason"),
		foldedTable("placement", "Placement by node", placementRows(e.response), "Task", "Nodes", "Reason"),
		foldedTable("health", "Health history", healthRows(cs.events, id), "Time", "Task", "Event", "Message"),
	}
}

func foldedTable(id, title string, rows []row, columns ...string) *tree.Element {
	if len(rows) == 0 {
		return nil
	}
	return element(id, "service-fold", title, table{Columns: columns}.element(id+":list", rows))
}

func attemptRows(e *api.Explanation) (all []row) {
	for _, slot := range e.GetSlots() {
		for _, t := range slot.Tasks {
			all = append(all, row{t.Id, []cell{
				{Text: taskName(t.Id), Address: pathOf("task", t.Id)}, {State: attemptBadge(t)},
				{Text: slot.NodeNames[t.NodeId]}, {Text: strings.TrimSuffix(render.ExitCode(t), "-")},
				{Text: render.ClockTime(t.Status.GetStateSince())}, {Text: api.TaskReason(t)},
			}})
		}
	}
	return all
}

// placementRows returns why nodes can't run the tasks that wait for one. Nodes with the same reasons share a row.
func placementRows(e *api.Explanation) (all []row) {
	for _, slot := range e.GetSlots() {
		if !slices.ContainsFunc(slot.Nodes, func(n *api.NodeFit) bool { return len(n.Reasons) > 0 }) {
			continue
		}
		var reasons []string
		nodes := map[string][]string{}
		for _, n := range slot.Nodes {
			why := cmp.Or(strings.Join(n.Reasons, "; "), "it fits")
			if nodes[why] == nil {
				reasons = append(reasons, why)
			}
			nodes[why] = append(nodes[why], n.Node)
		}
		for i, why := range reasons {
			all = append(all, row{fmt.Sprint(slot.Id, ":", i), []cell{
				{Text: taskName(slot.Id)}, {Text: strings.Join(nodes[why], ", ")}, {Text: why},
			}})
		}
	}
	return all
}

// healthRows returns the newest changes in the health of a task or of a service's tasks, given by id.
func healthRows(events []*api.Event, id string) (all []row) {
	kinds := map[string]badge{
		"task.running": {"started", idle}, "task.ready": {"ready", good}, "task.unready": {"not ready", warn},
		"task.failed": {"failed", bad}, "task.lost": {"lost", bad},
	}
	for _, e := range slices.Backward(events) {
		kind, isKnown := kinds[e.Type]
		isOwn := e.Task == id || e.Stack+"/"+e.Service == id
		if !isKnown || !isOwn {
			continue
		}
		key := fmt.Sprint(e.Time.AsTime().UnixNano(), e.Type, e.Task)
		if slices.ContainsFunc(all, func(r row) bool { return r.ID == key }) {
			continue
		}
		all = append(all, row{key, []cell{
			{Text: render.ClockTime(e.Time)}, {Text: taskName(e.Task)}, {State: kind}, {Text: e.Message},
		}})
		if len(all) == healthEntries {
			break
		}
	}
	return all
}
