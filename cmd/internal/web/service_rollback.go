package web

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

// serviceRollback caches the dry run of a service's rollback. That is a request with Confirm, which despite its name
// changes nothing.
type serviceRollback struct{ recent[api.ApplyResponse] }

func (p *serviceRollback) isRefused() bool {
	code := connect.CodeOf(p.err)
	return code == connect.CodeFailedPrecondition || code == connect.CodePermissionDenied
}

// life returns how long the result is kept. A refusal is an answer like any other.
func (p *serviceRollback) life() time.Duration {
	if p.err != nil && !p.isRefused() {
		return pollRetry
	}
	return releasesEvery
}

// button returns the button that rolls a service back, or none if the cluster would refuse that. If the cluster can't
// tell, it returns a notice instead.
func (p *serviceRollback) button(
	ctx context.Context, c clients.Cluster, cs *clusterState, id string,
) ([]offered, *tree.Element) {
	if stack, _ := spec.SplitServiceID(id); !cs.may("rollback-service", stack) {
		return nil, nil
	}
	dryRun := clients.Bind(c.RollbackService, &api.RollbackServiceRequest{Service: id, Confirm: true})
	p.refresh(ctx, cs.revision(id), p.life(), dryRun)
	if p.isRefused() {
		return nil, nil
	} else if p.err != nil {
		return nil, failedPart("rollback", p.err)
	}
	to := p.response.Repeats
	return cs.offer(button{
		Label: "Roll back", Style: danger, Action: "rollback-service",
		Fields: map[string]string{"service": id, "release": fmt.Sprint(to), "accept": shownRisks(p.response)},
		Dialog: &question{
			Title: fmt.Sprintf("Roll %s back to its version in release %d?", id, to), Confirm: "Roll back the service",
			Text: describePreview(p.response),
		},
	}), nil
}

// rollBackService goes back only to the release that the page showed. Otherwise, two operators who both press the
// button would go back by two versions.
func rollBackService(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	id := f.Get("service")
	dryRun := &api.RollbackServiceRequest{Service: id, Confirm: true}
	preview, err := clients.Call(ctx, c.RollbackService, dryRun)
	if err != nil {
		return "", err
	}
	if fmt.Sprint(preview.Repeats) != f.Get("release") {
		return "", errPlanChanged
	}
	request := &api.RollbackServiceRequest{
		Service: id, ExpectedRelease: preview.Repeats, Accept: strings.Fields(f.Get("accept")),
	}
	r, err := clients.Call(ctx, c.RollbackService, request)
	return fmt.Sprintf("Rolling %s back to its version in release %d.", id, preview.Repeats), orWarnings(r, err)
}
