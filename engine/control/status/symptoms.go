package status

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/internal/bytesize"
	"orch/internal/prose"
	"orch/internal/span"
)

// A symptom is trouble that a node sees although the tasks look healthy, such as a closed port or failing requests.
// Nodes report symptoms among their facts. A problem sums up the symptoms of one kind, with advice. It is only a note
// while clients aren't known to be affected; otherwise it also leads the service's warning.

// repeatedKills is how many processes have to be killed before it is taken for granted that their requests fail.
const repeatedKills = 3

// causes are the kinds of symptoms that explain why requests fail.
var causes = []string{api.SymptomPaused, api.SymptomNotListening, api.SymptomOutOfMemory, api.SymptomOutOfPids}

// problems returns what the symptoms that nodes report mean for the service: one problem for each kind, causes first.
func (s *summary) problems() (all []*api.ServiceProblem) {
	if s.svc.Removed || s.view.Stack(s.svc.Stack).GetStopped() {
		return nil
	}
	byKind, failingNodes := currentSymptoms(s.view, s.svc)
	failing := byKind[api.SymptomRequestsFailing]
	isCauseKnown := false
	for _, kind := range causes {
		if byKind[kind] == nil {
			continue
		}
		problem := TaskProblem(s.svc, byKind[kind]...)
		if mayExplain(byKind[kind], failing) {
			isCauseKnown = true
			markAsOutage(problem, s.failingSince(failing))
		}
		all = append(all, problem)
	}
	if failing != nil && !isCauseKnown {
		all = append(all, s.requestsProblem(failing, failingNodes))
	}
	all = s.withFailingRelease(all)
	for _, problem := range all {
		problem.Steps = abortSteps(s.view, s.svc, s.now)
		if len(problem.Steps) > 0 {
			problem.Advice += "; " + advice.Text(problem.Steps...)
		}
	}
	if warnings := byKind[api.SymptomWarning]; warnings != nil {
		all = append(all, TaskProblem(s.svc, warnings...))
	}
	for _, kind := range habitKinds {
		if byKind[kind] != nil && failing == nil { // requests that fail are often slow as well
			all = append(all, s.habitProblem(byKind[kind]))
		}
	}
	if stopped := s.stoppedRequestsProblem(); stopped != nil {
		all = append(all, stopped)
	}
	all = append(all, limitProblems(s.svc, byKind[api.SymptomLimitReached])...)
	all = append(all, limitProblems(s.svc, byKind[api.SymptomLimitNear])...)
	if state.ActiveRun(s.svc) != nil {
		if overdue := overdueRun(s.svc, s.view.TasksOf(s.svc.Id), s.now); overdue != nil {
			all = append(all, overdue)
		}
	}
	if s.tally.frequentRestarts != nil {
		all = append(all, s.tally.frequentRestarts)
	}
	return all
}

// currentSymptoms returns the service's symptoms by kind, and the sorted names of the nodes that see its requests fail.
func currentSymptoms(v state.View, svc *api.Service) (byKind map[string][]*api.Symptom, failingNodes []string) {
	byKind = map[string][]*api.Symptom{}
	for _, n := range v.NodesWithSymptoms(svc.Id) {
		for _, symptom := range n.Facts.Symptoms {
			if symptom.Service != svc.Id || !isUp(n) || !isCurrent(v, symptom) {
				continue
			}
			byKind[symptom.Kind] = append(byKind[symptom.Kind], symptom)
			if symptom.Kind == api.SymptomRequestsFailing {
				failingNodes = append(failingNodes, n.Name)
			}
		}
	}
	slices.Sort(failingNodes)
	return byKind, slices.Compact(failingNodes)
}

// requestsProblem returns the problem that requests through some nodes fail for an unknown reason.
func (s *summary) requestsProblem(symptoms []*api.Symptom, nodes []string) *api.ServiceProblem {
	if !slices.ContainsFunc(symptoms, isOfVersion) {
		return s.failingTasksProblem(symptoms, nodes)
	}
	failed := sum(symptoms, (*api.Symptom).GetCount)
	requests := sum(symptoms, (*api.Symptom).GetRequests)
	return &api.ServiceProblem{
		Service: s.svc.Name, Code: api.SymptomRequestsFailing, Since: s.failingSince(symptoms),
		Text: fmt.Sprintf("%d of the last %d %s through %s have failed: %s",
			failed, requests, countedRequests(s.view, s.svc), prose.FirstFew(nodes), symptoms[0].LastFailure),
		Advice: FailureAdvice(s.view, s.svc, s.now),
	}
}

func sum(all []*api.Symptom, of func(*api.Symptom) uint64) (n uint64) {
	for _, symptom := range all {
		n += of(symptom)
	}
	return n
}

// isCurrent reports whether a symptom is about the tasks that the service has now. Requests that have failed say
// nothing if one of the tasks that they are about has become ready since, or if all of them are being stopped.
func isCurrent(v state.View, symptom *api.Symptom) bool {
	if slices.Contains(habitKinds, symptom.Kind) {
		return true // it is about the whole service
	}
	if symptom.Kind != api.SymptomRequestsFailing {
		return state.Wanted(v.Task(symptom.Task))
	}
	var newest time.Time
	for _, t := range v.TasksOf(symptom.Service) {
		if isFailing(t, []*api.Symptom{symptom}) && state.Serving(t) {
			newest = span.Later(newest, t.Status.ReadySince.AsTime())
		}
	}
	return !newest.IsZero() && symptom.LastFailureAt.AsTime().After(newest)
}

// TaskProblem returns what symptoms of one kind mean, which one or more tasks of a service have.
func TaskProblem(svc *api.Service, all ...*api.Symptom) *api.ServiceProblem {
	// The symptoms may differ in their port or text. The problem describes the first one in that order.
	first := slices.MinFunc(all, func(a, b *api.Symptom) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Text, b.Text))
	})
	tasks := prose.FirstFew(slotsWithSame(first, all))
	count := sum(all, (*api.Symptom).GetCount)
	limits := svc.Spec.GetTask().GetResources()
	p := &api.ServiceProblem{Service: svc.Name, Code: first.Kind, Note: true, Since: earliestStart(all)}
	switch first.Kind {
	case api.SymptomNotListening:
		p.Text, p.Advice = describePort(svc, first, tasks)
	case api.SymptomOutOfMemory:
		p.Text = fmt.Sprintf("out of memory in %s: the kernel has killed %s, and the task keeps running",
			tasks, processes(count))
		p.Advice = "its node has run out of memory: see `orch top`, and give the largest services a memory_limit"
		if limit := limits.GetMemoryLimit(); limit > 0 {
			p.Advice = "raise its memory_limit of " + bytesize.Format(limit) + ", or run fewer workers"
		}
		p.Note = count < repeatedKills
	case api.SymptomOutOfPids:
		p.Text = fmt.Sprintf("the limit on processes and threads has kept %s from starting in %s",
			processes(count), tasks)
		p.Advice = "raise `pids` in its resources(), or run fewer workers"
	case api.SymptomPaused:
		p.Note = false
		p.Text = "something other than orch has paused " + tasks
		p.Advice = "end the pause on its host with `docker unpause` or `kill -CONT`, or run `orch service restart " +
			svc.Id + "`"
	case api.SymptomWarning:
		// A task may not know the names of its stack and service, so its advice has these placeholders.
		names := strings.NewReplacer(" STACK/SERVICE ", " "+svc.Id+" ", " STACK/", " "+svc.Stack+"/")
		advice := qualifyArchiveAdvice(svc, names.Replace(first.Advice))
		p.Text = tasks + ": " + first.Text
		p.Advice = cmp.Or(advice, "read `orch logs "+svc.Id+"`")
	case api.SymptomLimitNear, api.SymptomLimitReached:
		p.Text, p.Advice = describeLimit(svc, first.Limit, tasks)
	case api.SymptomRequestsFailing, api.SymptomRequestsUnreliable, api.SymptomRequestsSlow,
		api.SymptomRequestsStopped, api.SymptomResponsesChanged: // they aren't about tasks
	}
	return p
}

// qualifyArchiveAdvice returns a task's advice, with a caution if it is from PostgreSQL's archive and would bring
// replaced data back. The archive can't always tell an operator's choice from an accident. The caution is added here
// because deployed archives keep their scripts.
func qualifyArchiveAdvice(svc *api.Service, advice string) string {
	if !strings.Contains(advice, " pitr restore end-") {
		return advice
	}
	// The command that drops no writes comes first.
	return "run `orch exec " + svc.Id + " pitr dismiss` if this follows `orch volume undelete`, a recovery that has " +
		"reported those commits or used a later backup, or a restore that has brought them back or was meant to " +
		"discard them; otherwise, " + advice
}

// slotsWithSame returns the sorted names of the slots whose symptoms have the same port and text as an example.
func slotsWithSame(example *api.Symptom, all []*api.Symptom) (names []string) {
	for _, symptom := range all {
		if symptom.Port == example.Port && symptom.Text == example.Text {
			slot, _, _ := strings.Cut(rollout.Short(symptom.Task), "#")
			names = append(names, slot)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func processes(n uint64) string {
	if n == 1 {
		return "1 process"
	}
	return fmt.Sprintf("%d processes", n)
}

// describePort returns what is wrong with a port of some tasks, and the next step.
func describePort(svc *api.Service, symptom *api.Symptom, tasks string) (text, advice string) {
	listens := "the program listens on " + cmp.Or(prose.List(symptom.Listening), "no TCP port")
	if symptom.Text != "" { // only a port that doesn't respond at all has a text
		text = fmt.Sprintf("port %d doesn't respond in %s: %s; %s", symptom.Port, tasks, symptom.Text, listens)
		return text, "check that the program accepts connections on that port, and that no firewall drops them"
	}
	text = fmt.Sprintf("port %d is closed in %s, so connections to it are refused; %s", symptom.Port, tasks, listens)
	return text, listenAdvice(svc, symptom)
}

// listenAdvice returns the next step for a port that is closed.
func listenAdvice(svc *api.Service, symptom *api.Symptom) string {
	for _, text := range symptom.Listening {
		// The program has the right port, but on an address that others can't reach, such as 127.0.0.1.
		if at, err := netip.ParseAddrPort(text); err == nil && uint32(at.Port()) == symptom.Port {
			return fmt.Sprintf("make the program listen on 0.0.0.0 instead of %s", at.Addr())
		}
	}
	if len(symptom.Listening) > 0 {
		return fmt.Sprintf("declare the program's port in the playbook, or make it listen on 0.0.0.0:%d",
			symptom.Port)
	}
	return "read `orch logs " + svc.Id + "`; if the program is only slow to start, give the service a health check"
}
