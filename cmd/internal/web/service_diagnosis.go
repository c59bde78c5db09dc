package web

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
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

// serviceVerdict returns the health and the change of a service. e may be nil.
func serviceVerdict(cs *clusterState, id string, e *api.Explanation) *tree.Element {
	stack, _ := spec.SplitServiceID(id)
	v := cs.verdictOf(id)
	health := cs.healthNotice(stack, v, cs.service(id))
	if !v.IsHealthy() {
		health.Text = withDetails(health.Text, cs.service(id), e)
	}
	change := cs.changeNotice(stack, v)
	if v.Change.State == api.ChangeFailedRestored {
		change = withAftermath(change, cs.stack(stack))
	}
	return verdictElement(health, change)
}

// withDetails adds what else is known to the paragraphs about a service that isn't healthy. Its cause often quotes a
// detail, which is then left out. e may be nil.
func withDetails(texts []string, svc *api.ServiceStatus, e *api.Explanation) []string {
	add := func(prefix, text string) {
		if text != "" && !slices.ContainsFunc(texts, func(said string) bool { return strings.Contains(said, text) }) {
			texts = append(texts, prefix+text)
		}
	}
	add("Last failure: ", svc.LastFailure)
	for _, d := range e.GetDependencies() {
		add("It is waiting for "+d.Service+": ", d.Missing)
	}
	for _, p := range svc.Problems {
		add("", p.Text)
		add("", asSentence(p.Advice))
	}
	add("", svc.Warning)
	return texts
}

// serviceWarnings returns the notice for what is amiss with a healthy service, or nil.
func serviceWarnings(svc *api.ServiceStatus, v verdict.Verdict) *tree.Element {
	if !v.IsHealthy() {
		return nil // they are among the details of its health
	}
	texts := mapped(svc.Problems, func(p *api.ServiceProblem) string { return p.Text + ". " + asSentence(p.Advice) })
	if svc.Warning != "" && svc.Warning != svc.Maintenance { // the notice on its health has the maintenance
		texts = append(texts, svc.Warning)
	}
	if len(texts) == 0 {
		return nil
	}
	return notice{Tone: warn, Title: link{Text: "Warning"}, Text: texts}.element("problem")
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
		"task.failed": {"failed", bad}, "task.lost": {"lost", bad}, "task.killed": {"killed", warn},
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
