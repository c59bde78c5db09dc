package web

import (
	"context"
	"fmt"
	"net/url"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

var jobActions = map[string]action{
	"run-job": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		r, err := clients.Call(ctx, c.RunJob, &api.RunJobRequest{Job: f.Get("job")})
		return fmt.Sprintf("Started run %d of %s.", r.GetNumber(), f.Get("job")), err
	},
	"cancel-job": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		// The request can't name a run, so an old page would cancel one that has started since.
		listed, err := clients.Call(ctx, c.ListJobs, &api.ListJobsRequest{Job: f.Get("job")})
		if err != nil {
			return "", err
		}
		if len(listed.Jobs) == 0 || fmt.Sprint(listed.Jobs[0].Active.GetNumber()) != f.Get("run") {
			return "", fmt.Errorf("nothing was cancelled: run %s of %s has already ended", f.Get("run"), f.Get("job"))
		}
		r, err := clients.Call(ctx, c.CancelJob, &api.CancelJobRequest{Job: f.Get("job")})
		return fmt.Sprintf("Cancelled run %d of %s.", r.GetNumber(), f.Get("job")), err
	},
}
