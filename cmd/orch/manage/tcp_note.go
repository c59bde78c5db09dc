package manage

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/prose"
)

// maxTCPStacks is how many stacks one note looks up, because the status of all stacks is too costly for it.
const maxTCPStacks = 20

// tcpServices remembers, by their ids, whether services have a published port that is forwarded as TCP.
type tcpServices map[string]bool

// note says what the figures of such services leave out, or returns "". ids are the services that had requests. Without
// the note, a site whose every response is an error would be shown with no errors.
func (known tcpServices) note(ctx context.Context, client clients.Cluster, ids []string) (string, error) {
	const caveat = `these figures only show whether and how soon tasks accept connections. If a port serves HTTP, ` +
		`protocol = "http" also shows errors and hangs.`
	var affected []string
	lookups := 0
	for _, id := range ids {
		if _, isKnown := known[id]; !isKnown {
			if lookups == maxTCPStacks {
				return "On tcp ports, " + caveat, nil // the remaining services may have some too
			}
			lookups++
			if err := known.lookUp(ctx, client, id); err != nil {
				return "", err
			}
		}
		if known[id] {
			affected = append(affected, id)
		}
	}
	if len(affected) == 0 {
		return "", nil
	}
	slices.Sort(affected)
	return "On the tcp ports of " + prose.FirstFew(affected) + ", " + caveat, nil
}

// lookUp adds all services of the stack that a service belongs to.
func (known tcpServices) lookUp(ctx context.Context, client clients.Cluster, id string) error {
	known[id] = false // it may have been removed
	name, _, _ := strings.Cut(id, "/")
	r, err := clients.Call(ctx, client.ListServices, &api.ListServicesRequest{Stack: name})
	if connect.CodeOf(err) == connect.CodeNotFound {
		return nil
	}
	for _, stack := range r.GetStacks() {
		for _, s := range stack.Services {
			known[name+"/"+s.Name] = slices.ContainsFunc(s.Ports, (*api.PortSpec).IsForwardedAsTCP)
		}
	}
	return err
}
