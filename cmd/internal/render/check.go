package render

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// checkTimeout is how long the check of a stack's ports and requests may take.
const checkTimeout = 5 * time.Second

// checkPorts has the cluster try the ports of a converged stack, and adds the results to its services' problems.
func checkPorts(ctx context.Context, client clients.Cluster, s *api.StackStatus) {
	hasClients := func(svc *api.ServiceStatus) bool { return len(svc.Ports)+len(svc.Urls) > 0 }
	if !slices.ContainsFunc(s.Services, hasClients) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	r, err := clients.Call(ctx, client.CheckStack, &api.CheckStackRequest{Stack: s.Stack})
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return // an older engine can't check
	}
	for _, svc := range s.Services {
		if !hasClients(svc) {
			continue
		}
		if err != nil {
			svc.Problems = append(svc.Problems, &api.ServiceProblem{
				Text: "its ports could not be checked: " + clients.Explain(err), Advice: "run `orch doctor`",
			})
			continue
		}
		applyCheck(svc, r.Problems)
	}
}

// applyCheck updates a service with the problems that a check has found in its stack. The check is newer than what the
// nodes have reported, so it overrides them: a port on which nothing listened may have been opened since.
func applyCheck(svc *api.ServiceStatus, found []*api.ServiceProblem) {
	isNotListening := func(p *api.ServiceProblem) bool { return p.Code == api.SymptomNotListening }
	svc.Problems = slices.DeleteFunc(svc.Problems, isNotListening)
	// A check reports at most one problem for each service.
	isOwn := func(p *api.ServiceProblem) bool { return p.Service == svc.Name }
	if i := slices.IndexFunc(found, isOwn); i >= 0 {
		svc.Problems = found[i : i+1]
	}
}
