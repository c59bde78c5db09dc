package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

// job is the view of a job: its runs, and the log of the newest or of a chosen one.
func (s *session) job(id string, q url.Values) content {
	path := pathOf("job", id)
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		r, err := clients.Call(ctx, s.client.ListJobs, &api.ListJobsRequest{Job: id})
		if err != nil {
			return nil, err
		}
		if len(r.Jobs) == 0 {
			return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no job %q", id))
		}
		j := r.Jobs[0]
		var tasks *tree.Element
		if live := cs.tasksOf(func(t *api.Task) bool { return t.ServiceId == id }); len(live) > 0 {
			tasks = taskList(cs, live, nil, path, q)
		}
		return pageOf(
			jobHeading(cs, j).element(), jobProblem(j),
			group("lists", "column span-4", jobRunList(j, logRun(q)), tasks), logCard(path, q, "span-8"),
		), nil
	}
}

func jobHeading(cs *clusterState, j *api.JobStatus) heading {
	stack, name := spec.SplitServiceID(j.Id)
	return heading{Title: name, State: jobBadge(j), Buttons: jobButtons(cs, j, primary), Facts: []fact{
		{"Stack", cell{Text: stack, Address: pathOf("stack", stack)}},
		{"Schedule", jobSchedule(j.Policy)},
		{"Next run", cell{Text: render.ClockTime(j.NextAt)}},
		{"Image", cell{Text: spec.ShortImage(cs.service(j.Id).GetImage()), IsCode: true}},
	}}
}

// jobProblem returns the notice that says why a job doesn't run, or why its last run failed, or nil.
func jobProblem(j *api.JobStatus) *tree.Element {
	if j.Reason == "" {
		return nil
	}
	n := notice{Tone: idle, Title: link{Text: "Note"}, Text: []string{j.Reason}}
	switch outcome := j.Last.GetOutcome(); {
	case j.Active != nil:
		n.Tone, n.Title.Text = busy, fmt.Sprintf("Run %d is in progress", j.Active.Number)
	case outcome == api.OutcomeFailed:
		n.Tone, n.Title.Text = bad, fmt.Sprintf("Run %d failed", j.Last.Number)
	case outcome == api.OutcomeMissed:
		n.Tone, n.Title.Text = warn, fmt.Sprintf("Run %d was missed", j.Last.Number)
	case outcome == api.OutcomeCancelled:
		n.Title.Text = fmt.Sprintf("Run %d was cancelled", j.Last.Number)
	}
	return n.element("problem")
}

// jobRunList returns the card with the runs of a job. Each links to its log, unless it was missed.
func jobRunList(j *api.JobStatus, chosen uint64) *tree.Element {
	c := card{Title: "Runs", Class: "service-list"}
	if chosen > 0 {
		c.More = link{"Follow the latest", pathOf("job", j.Id)}
	}
	if len(j.Runs) == 0 {
		return c.element("runs", empty{Title: "No runs yet"}.element("runs:empty"))
	}
	var items []*tree.Element
	for _, run := range j.Runs {
		e := listEntry{
			Name: link{Text: fmt.Sprint("Run ", run.Number)}, State: jobRunBadge(run), Details: jobRunDetails(run),
			Reason: run.Reason, IsCurrent: run.Number == chosen,
		}
		if run.Outcome != api.OutcomeMissed {
			e.Name.Address = fmt.Sprint(pathOf("job", j.Id), "?run=", run.Number)
		}
		items = append(items, element(fmt.Sprint("run:", run.Number), "service-entry", e))
	}
	return c.element("runs", items...)
}

func jobRunDetails(run *api.JobRun) []string {
	if run.Outcome == api.OutcomeMissed {
		return []string{"due at " + render.ClockTime(run.DueAt)}
	}
	all := []string{render.ClockTime(run.StartedAt)}
	if run.StartedAt != nil && run.EndedAt != nil {
		all = append(all, "took "+render.Elapsed(durationpb.New(run.EndedAt.AsTime().Sub(run.StartedAt.AsTime()))))
	}
	if run.Outcome == api.OutcomeSucceeded {
		all = append(all, "exit code 0") // ExitCode is that of an attempt that failed
	} else if run.ExitCode > 0 {
		all = append(all, fmt.Sprint("exit code ", run.ExitCode))
	}
	if run.Attempts > 1 {
		all = append(all, cli.Counted(int(run.Attempts), "attempt"))
	}
	if by := cmp.Or(run.By, run.Trigger); by != "" {
		all = append(all, "by "+by)
	}
	if len(run.Command) > 0 {
		all = append(all, "ran "+strings.Join(run.Command, " "))
	}
	if run.Skipped > 0 {
		all = append(all, cli.Counted(int(run.Skipped), "scheduled run")+" skipped")
	}
	return all
}
