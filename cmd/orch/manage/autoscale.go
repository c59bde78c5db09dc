package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/verdict"
)

// How lists show autoscale. They look as they would without it, unless one of their services has it.

func hasAutoscale(stack *api.StackStatus) bool {
	return slices.ContainsFunc(stack.Services, func(s *api.ServiceStatus) bool { return s.Autoscale != nil })
}

// autoscaleCell returns the bounds of a service for the column AUTOSCALE, or "".
func autoscaleCell(s *api.ServiceStatus) string {
	if s.Autoscale == nil {
		return ""
	}
	text := fmt.Sprintf("%d-%d", s.Autoscale.Min, s.Autoscale.Max)
	if s.Pinned {
		text += ",pinned"
	}
	return text
}

// stackWhy returns the state of a stack with its reason or, if it has none, with the services that are asleep.
func stackWhy(stack *api.StackStatus) (state, why string) {
	state, why = render.StackState(stack)
	if a := verdict.AftermathOf(stack); a != nil && a.Serving != "" {
		if verdict.OfStack(stack).Entry().IsAboutBadHealth() { // then why isn't the reason of the release
			why += "; " + a.Summary()
		} else {
			why = a.Summary() + ": " + why
		}
	}
	var names []string
	for _, s := range stack.Services {
		if render.IsAsleep(s) {
			names = append(names, s.Name)
		}
	}
	if why == "" && len(names) > 0 {
		why = "asleep: " + strings.Join(names, ", ")
	}
	return state, verdict.WithClosedRoutes(why, stack.Services...)
}

// printAsleep prints the asleepNote below a table, on standard error.
func printAsleep(cmd *cobra.Command, client clients.Cluster, target string) error {
	note, err := asleepNote(cmd.Context(), client, target)
	if note != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "\n"+note)
	}
	return err
}

// asleepNote explains why sleeping services of a STACK or STACK/SERVICE are missing from a list of tasks, or returns
// "". Without a target there is no note, as the status of all stacks is too costly for one.
func asleepNote(ctx context.Context, client clients.Cluster, target string) (string, error) {
	if target == "" {
		return "", nil
	}
	name, service, _ := strings.Cut(target, "/")
	r, err := clients.Call(ctx, client.ListServices, &api.ListServicesRequest{Stack: name})
	if connect.CodeOf(err) == connect.CodeNotFound { // it was removed just now
		return "", nil
	} else if err != nil {
		return "", err
	}
	var ids []string
	for _, stack := range r.Stacks {
		for _, s := range stack.Services {
			if render.IsAsleep(s) && (service == "" || service == s.Name) {
				ids = append(ids, name+"/"+s.Name)
			}
		}
	}
	if len(ids) == 0 {
		return "", nil
	}
	return "Asleep, with no tasks: " + strings.Join(ids, ", "), nil
}
