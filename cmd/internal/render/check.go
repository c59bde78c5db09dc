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

// check has the cluster try the ports of a stack that has converged, and adds the results to its services' problems.
func check(ctx context.Context, client clients.Cluster, s *api.StackStatus) {
	hasClients := func(svc *api.ServiceStatus) bool { return len(svc.Ports)+len(svc.Urls) > 0 }
	if !slices.ContainsFunc(s.Services, hasClients) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	r, err := clients.Call(ctx, client.CheckStack, &api.CheckStackRequest{Stack: s.Stack})
	for _, svc := range s.Services {
		switch {
		case connect.CodeOf(err) == connect.CodeUnimplemented, !hasClients(svc): // an older engine can't check
		case err != nil:
			svc.Problems = append(svc.Problems, &api.ServiceProblem{
				Text: "its ports could not be checked: " + clients.Explain(err), Advice: "run `orch doctor`",
			})
		default: // what the nodes have reported before is older
			isOlder := func(p *api.ServiceProblem) bool { return p.Code == api.SymptomNotListening }
			isOwn := func(p *api.ServiceProblem) bool { return p.Service == svc.Name }
			svc.Problems = slices.DeleteFunc(svc.Problems, isOlder)
			if i := slices.IndexFunc(r.Problems, isOwn); i >= 0 {
				svc.Problems = r.Problems[i : i+1]
			}
		}
	}
}
