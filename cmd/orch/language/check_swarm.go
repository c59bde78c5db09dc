package language

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/verdict"
	"orch/playbooks/compose"
	"orch/playbooks/compose/swarm"
)

// checkSwarm prints each service of the Swarm beside the one that orch runs. only is the name of a stack, or "".
func checkSwarm(cmd *cobra.Command, only string) error {
	cluster, err := readSwarm(cmd.Context())
	if err != nil {
		return err
	}
	client, err := clients.Connect(cmd.Context())
	if err != nil {
		return err
	}
	all, err := clients.Call(cmd.Context(), client.ListServices, &api.ListServicesRequest{})
	if err != nil {
		return err
	}
	inOrch := map[string]*api.ServiceStatus{}
	for _, stack := range all.Stacks {
		for _, s := range stack.Services {
			inOrch[stack.Stack+"/"+s.Name] = s
		}
	}
	t := &cli.Table{Header: []string{"SERVICE", "SWARM", "ORCH", "RUNS"}}
	for _, stack := range swarm.Stacks(cluster) {
		if only != "" && stack.Name != only {
			continue
		}
		for _, s := range stack.Services {
			name := compose.StackName(stack.Name) + "/" + s.As
			orchTasks := "none"
			where := "in the Swarm only"
			if service := inOrch[name]; service != nil {
				orchTasks = tasks(int(service.Ready), service.Image)
				where = runsWhere(s.Running, service)
			}
			t.Add(name, tasks(s.Running, s.Image), orchTasks, where)
		}
	}
	return t.Print(cmd, "table")
}

func tasks(n int, image string) string {
	name, _, _ := strings.Cut(image, "@")
	return fmt.Sprintf("%d %s", n, name)
}

func runsWhere(inSwarm int, s *api.ServiceStatus) string {
	v := verdict.OfService(nil, s)
	switch {
	case !v.IsHealthy() || v.Health.Cause.GetCode() == api.CauseStopped:
		return fmt.Sprintf("%d of %d in orch", s.Ready, s.Want)
	case inSwarm > 0:
		return "in both"
	}
	return "in orch only"
}
