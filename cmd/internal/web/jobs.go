package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

// listedJobs is how many jobs the list shows until all are asked for.
const listedJobs = 100

// jobs is the view of all jobs.
func (s *session) jobs(q url.Values) content {
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		r, err := clients.Call(ctx, s.client.ListJobs, &api.ListJobsRequest{})
		if err != nil {
			return nil, err
		}
		t := table{
			Columns: []string{"Job", "Schedule", "Next run", "Last run", ""},
			Empty: empty{
				Title: "No jobs",
				Text:  "A `job()` in a playbook runs once per version, on a schedule or on demand.",
			},
		}
		jobs := r.Jobs
		if len(jobs) > listedJobs && q.Get("jobs") != "all" {
			t.Title = fmt.Sprintf("The first %d jobs", listedJobs)
			t.More = link{fmt.Sprintf("Show all %d", len(jobs)), jobsSection.Address + "?jobs=all"}
			jobs = jobs[:listedJobs]
		}
		rows := make([]row, len(jobs))
		for i, j := range jobs {
			last := cell{State: jobBadge(j), Note: j.Reason}
			if run := cmp.Or(j.Active, j.Last); run != nil {
				last.Text = render.ClockTime(cmp.Or(run.StartedAt, run.DueAt))
			}
			rows[i] = row{j.Id, []cell{
				{Text: j.Id, Address: pathOf("job", j.Id)}, jobSchedule(j.Policy), {Text: render.ClockTime(j.NextAt)},
				last, {Buttons: jobButtons(cs, j, "")},
			}}
		}
		return pageOf(heading{Title: "Jobs"}.element(), t.element("jobs", rows)), nil
	}
}

func jobSchedule(policy *api.JobPolicy) cell {
	switch {
	case policy.GetSchedule() != "":
		return cell{Text: policy.Schedule + " " + cmp.Or(policy.TimeZone, "UTC"), IsCode: true}
	case policy.GetOnDemand():
		return cell{Text: "On demand"}
	}
	return cell{Text: "Once per version"}
}

// jobBadge returns the state of a job's newest run.
func jobBadge(j *api.JobStatus) badge {
	if run := cmp.Or(j.Active, j.Last); run != nil {
		return jobRunBadge(run)
	}
	return badge{"not run yet", idle}
}

func jobRunBadge(run *api.JobRun) badge {
	if run.Outcome == "" {
		return badge{"running", busy}
	}
	return badgeOf(run.Outcome)
}

// jobButtons returns the button that cancels the run in progress, or else the one that starts a run, in a style.
func jobButtons(cs *clusterState, j *api.JobStatus, start style) []offered {
	stack, _ := spec.SplitServiceID(j.Id)
	fields := map[string]string{"job": j.Id}
	switch {
	case cs.stack(stack).GetStopped():
		return nil
	case j.Active == nil:
		return cs.offer(button{Label: "Run now", Style: start, Action: "run-job", Fields: fields, Dialog: &question{
			Title:   "Run " + j.Id + " now?",
			Text:    []string{"The job runs once, as its playbook declares it. Its schedule doesn't change."},
			Confirm: "Run now",
		}})
	}
	fields["run"] = fmt.Sprint(j.Active.Number)
	return cs.offer(button{Label: "Cancel run", Style: danger, Action: "cancel-job", Fields: fields, Dialog: &question{
		Title:   fmt.Sprintf("Cancel run %d of %s?", j.Active.Number, j.Id),
		Text:    []string{"Its tasks will be stopped. What they have done so far is not undone."},
		Confirm: "Stop the run",
	}})
}
