package inside

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
)

// roleFlag is the value of --role. It refuses an empty name, which would pick just any task.
type roleFlag struct{ name string }

func (f *roleFlag) String() string { return f.name }
func (f *roleFlag) Type() string   { return "string" }

func (f *roleFlag) Set(name string) error {
	f.name = name
	return spec.CheckRoleName(name)
}

func (f *roleFlag) addTo(cmd *cobra.Command) {
	cmd.Flags().Var(f, "role", "pick the service's task that has this `role`")
}

// cut takes the flag from the start of the arguments that follow a command's task, and returns the others.
func (f *roleFlag) cut(args []string) (rest []string, err error) {
	switch {
	case len(args) > 1 && args[0] == "--role":
		rest, err = args[2:], f.Set(args[1])
	case len(args) > 0 && strings.HasPrefix(args[0], "--role="):
		rest, err = args[1:], f.Set(strings.TrimPrefix(args[0], "--role="))
	case len(args) == 1 && args[0] == "--role":
		return nil, cli.Exit(2, "orch: --role needs the name of a role, such as primary")
	default:
		return args, nil
	}
	if err != nil {
		return nil, cli.Exit(2, fmt.Sprintf("orch: invalid role %q: %v", f.name, err))
	}
	return rest, nil
}

// pick returns the id of the task of a service that has the role now. Without the flag, it returns target.
func (f *roleFlag) pick(ctx context.Context, client clients.Cluster, target string) (string, error) {
	if f.name == "" {
		return target, nil
	}
	if strings.ContainsAny(target, ".#") {
		return "", cli.Exit(2, fmt.Sprintf("orch: --role needs a service, but %s is a slot or a task", target))
	}
	r, err := clients.Call(ctx, client.InspectService, &api.InspectServiceRequest{Service: target})
	if err != nil {
		return "", err
	}
	if why := spec.LacksRole(r.Service.GetSpec(), f.name); why != "" {
		return "", connect.NewError(connect.CodeNotFound, fmt.Errorf("service %s", why))
	}
	for _, role := range r.Status.GetRoles() {
		if role.Name == f.name && len(role.Tasks) > 0 {
			return role.Tasks[0], nil
		}
	}
	return "", connect.NewError(connect.CodeFailedPrecondition,
		fmt.Errorf("no task of %s has the role %q now: `orch ps %[1]s` shows its tasks", target, f.name))
}
