package status

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/internal/bytesize"
	"orch/internal/prose"
)

// repeatedKills is how many processes have to be killed before it is taken for granted that their requests fail.
const repeatedKills = 3

// causes are the kinds of symptoms that explain why requests fail.
var causes = []string{api.SymptomPaused, api.SymptomNotListening, api.SymptomOutOfMemory, api.SymptomOutOfPids}

// problems returns what the symptoms that nodes report mean for the service: one problem for each kind, causes first.
func (s *summary) problems() (all []*api.ServiceProblem) {
	if s.svc.Removed || s.view.Stack(s.svc.Stack).GetStopped() {
		return nil
	}
	byKind, through := map[string][]*api.Symptom{}, []string(nil)
	for _, n := range s.view.NodesWithSymptoms(s.svc.Id) {
		for _, y := range n.Facts.Symptoms {
			if y.Service == s.svc.Id && isUp(n) && s.isCurrent(y) {
				if byKind[y.Kind] = append(byKind[y.Kind], y); y.Kind == api.SymptomRequestsFailing {
					through = append(through, n.Name)
				}
			}
		}
	}
	failing := byKind[api.SymptomRequestsFailing]
	for _, kind := range causes {
		if byKind[kind] != nil {
			p := TaskProblem(s.svc, byKind[kind]...)
			p.Note, all = p.Note && failing == nil, append(all, p)
		}
	}
	if failing != nil && all == nil { // otherwise the cause is known
		slices.Sort(through)
		failed, requests := sum(failing, (*api.Symptom).GetCount), sum(failing, (*api.Symptom).GetRequests)
		all = append(all, &api.ServiceProblem{
			Service: s.svc.Name, Code: api.SymptomRequestsFailing,
			Text: fmt.Sprintf("%d of the last %d requests through %s have failed: %s",
				failed, requests, prose.FirstFew(slices.Compact(through)), failing[0].LastFailure),
			Advice: FailureAdvice(s.view, s.svc, s.now),
		})
	}
	if warnings := byKind[api.SymptomWarning]; warnings != nil {
		all = append(all, TaskProblem(s.svc, warnings...))
	}
	if s.restarting != nil {
		all = append(all, s.restarting)
	}
	return all
}

func sum(all []*api.Symptom, of func(*api.Symptom) uint64) (n uint64) {
	for _, y := range all {
		n += of(y)
	}
	return n
}

// suspectTime is how long after its rollout a version is suspected if requests fail.
const suspectTime = 24 * time.Hour

// FailureAdvice returns the next step for a service whose requests fail. The cause may be in another of its stack.
func FailureAdvice(v state.View, svc *api.Service, now time.Time) string {
	advice := "read `orch logs " + svc.Stack + " --since 5m`"
	if r := v.Rollout(svc.RolloutId); r.GetOutcome() == api.OutcomeSucceeded && r.FromVersion != "" &&
		r.Release == v.Stack(svc.Stack).GetRelease() && state.IsDeploy(v.Release(svc.Stack, r.Release)) &&
		now.Sub(r.EndedAt.AsTime()) < suspectTime {
		advice += fmt.Sprintf("; if release %d is the cause, run `orch rollback %s`", r.Release, svc.Stack)
	}
	return advice
}

// isCurrent reports whether a symptom is about the tasks that the service has now. Requests that have failed say
// nothing about a version if one of its tasks has become ready since.
func (s *summary) isCurrent(y *api.Symptom) bool {
	if y.Task != "" {
		return state.Wanted(s.view.Task(y.Task))
	}
	var newest time.Time
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if at := t.Status.GetReadySince().AsTime(); t.Version == y.Version && state.Ready(t) && at.After(newest) {
			newest = at
		}
	}
	return !newest.IsZero() && y.LastFailureAt.AsTime().After(newest)
}

// TaskProblem returns what symptoms of one kind mean, which one or more tasks of a service have.
func TaskProblem(svc *api.Service, all ...*api.Symptom) *api.ServiceProblem {
	var names []string
	first := slices.MinFunc(all, func(a, b *api.Symptom) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Text, b.Text))
	})
	for _, y := range all {
		if slot, _, _ := strings.Cut(rollout.Short(y.Task), "#"); y.Port == first.Port && y.Text == first.Text {
			names = append(names, slot)
		}
	}
	slices.Sort(names)
	tasks, count := prose.FirstFew(slices.Compact(names)), sum(all, (*api.Symptom).GetCount)
	limits := svc.Spec.GetTask().GetResources()
	p := &api.ServiceProblem{Service: svc.Name, Code: first.Kind, Note: true}
	switch first.Kind {
	case api.SymptomNotListening:
		p.Text = fmt.Sprintf("port %d is closed in %s, so connections to it are refused; the program listens on %s",
			first.Port, tasks, cmp.Or(prose.List(first.Listening), "no TCP port"))
		p.Advice = listenAdvice(svc, first)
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
		p.Text, p.Note = "something other than orch has paused "+tasks, false
		p.Advice = "end the pause on its host with `docker unpause` or `kill -CONT`, or run `orch service restart " +
			svc.Id + "`"
	case api.SymptomWarning:
		// A task may not know the names of its stack and service.
		names := strings.NewReplacer(" STACK/SERVICE ", " "+svc.Id+" ", " STACK/", " "+svc.Stack+"/")
		advice := names.Replace(first.Advice)
		p.Text, p.Advice = tasks+": "+first.Text, cmp.Or(advice, "read `orch logs "+svc.Id+"`")
	case api.SymptomRequestsFailing: // no task has it
	}
	return p
}

func processes(n uint64) string {
	if n == 1 {
		return "1 process"
	}
	return fmt.Sprintf("%d processes", n)
}

// listenAdvice returns the next step for a port that is closed.
func listenAdvice(svc *api.Service, y *api.Symptom) string {
	for _, text := range y.Listening {
		if at, err := netip.ParseAddrPort(text); err == nil && uint32(at.Port()) == y.Port {
			return fmt.Sprintf("make the program listen on 0.0.0.0 instead of %s", at.Addr())
		}
	}
	if len(y.Listening) > 0 {
		return fmt.Sprintf("declare the program's port in the playbook, or make it listen on 0.0.0.0:%d", y.Port)
	}
	return "read `orch logs " + svc.Id + "`; if the program is only slow to start, give the service a health check"
}
