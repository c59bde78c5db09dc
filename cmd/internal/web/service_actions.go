package web

import (
	"context"
	"fmt"
	"net/url"
	"strconv"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

var serviceActions = map[string]action{
	"rollback-service": rollBackService,
	"restart": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		request := &api.RestartServiceRequest{Service: f.Get("service")}
		r, err := clients.Call(ctx, c.RestartService, request)
		return "All tasks of " + request.Service + " are being replaced.", orWarnings(r, err)
	},
	"scale": scaleAction("Scaling %s to %s."),
	"pin":   scaleAction("Pinned %s at %s until you resume autoscaling."),
	"unpin": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		request := &api.ScaleServiceRequest{Service: f.Get("service"), Auto: true}
		r, err := clients.Call(ctx, c.ScaleService, request)
		if !r.GetChanged() {
			return "Nothing changed: " + request.Service + " already scales automatically.", err
		}
		return "Resumed autoscaling for " + request.Service + ".", orWarnings(r, err)
	},
}

// scaleAction returns the action that sets a count. The format of its success gets the service and the replicas.
func scaleAction(success string) action {
	return func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		n, err := strconv.ParseInt(f.Get("replicas"), 10, 32)
		if err != nil {
			return "", fmt.Errorf("%q is not a number", f.Get("replicas"))
		}
		request := &api.ScaleServiceRequest{Service: f.Get("service"), Replicas: int32(n)}
		r, err := clients.Call(ctx, c.ScaleService, request)
		format := success
		if !r.GetChanged() {
			format = "Nothing changed: %s is already set to %s."
		} else if r.Stopped {
			format = "Service %s will have %s once its stack is started."
		}
		return fmt.Sprintf(format, request.Service, cli.Counted(int(n), "replica")), orWarnings(r, err)
	}
}

// autoscaleButtons returns the buttons that pin and unpin the count of a service with autoscale.
func autoscaleButtons(id string, svc *api.ServiceStatus) (all []button) {
	fields := map[string]string{"service": id}
	count := max(svc.Want, 1) // proposing 0 for a sleeping service would keep it from waking
	if svc.Pinned {
		count = svc.Want
		all = []button{{Label: "Resume autoscaling", Style: primary, Action: "unpin", Fields: fields}}
	}
	return append(all, button{Label: "Scale", Action: "pin", Fields: fields, Dialog: &question{
		Title: "Scale " + id, Confirm: "Pin the count",
		Text: []string{
			"This pins the count: the service neither scales nor sleeps until you resume autoscaling. It creates " +
				"no release.",
			"With 0 replicas, the service stops serving, and requests don't wake it.",
		},
		Inputs: []input{{
			Name: "replicas", Label: fmt.Sprintf("Replicas (0 to %d)", svc.Autoscale.Max), Type: "number",
			Value: fmt.Sprint(count),
		}},
	}})
}
