package manage

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/bytesize"
)

func configCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "config", Short: "List and inspect configs",
		Long: `Configs are files that playbooks give to tasks (` + "`orch doc config`" + `). They change
with their playbook: the next ` + "`orch deploy`" + ` updates the services that use them.`,
	}
	cmd.AddCommand(configLs(), configInspect())
	return cmd
}

func configs(ctx context.Context, client clients.Cluster, stack string) ([]*api.ConfigStatus, error) {
	r, err := clients.Call(ctx, client.ListConfigs, &api.ListConfigsRequest{Stack: stack})
	return r.GetConfigs(), err
}

func configLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls [STACK]", Short: "List configs and the services that use them", Args: cli.UpTo(1)}
	cmd.Long = `List configs. VERSION identifies the content; AGE is the time since it was first
deployed.`
	fetch := func(ctx context.Context, client clients.Cluster, args []string) ([]*api.ConfigStatus, error) {
		return configs(ctx, client, strings.Join(args, ""))
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.ConfigStatus) *cli.Table {
		t := &cli.Table{Header: []string{"CONFIG", "VERSION", "SIZE", "AGE", "USED BY"}}
		for _, c := range all {
			size := bytesize.Short(uint64(len(c.Config.Content)))
			if string(c.Config.Content) == spec.Withheld {
				size = spec.Withheld
			}
			t.Add(c.Stack+"/"+c.Config.Name, render.ShortDigest(c.Config.Digest), size,
				cli.Ago(c.Since), strings.Join(c.Services, ", "))
		}
		return t
	})
}

// inspectedConfig is the output of `orch config inspect`.
type inspectedConfig struct {
	Stack    string     `json:"stack"`
	Name     string     `json:"name"`
	Digest   string     `json:"digest"`
	Services []string   `json:"services"`
	Since    *time.Time `json:"since,omitempty"`
	Release  uint64     `json:"release,omitempty"`
	Content  string     `json:"content"`
}

func configInspect() *cobra.Command {
	var content bool
	cmd := &cobra.Command{
		Use: "inspect STACK/CONFIG", Short: "Print a config with its content as JSON",
		Long: `Print a config with its content as JSON. A config is private if it is declared
so, if not all users may read its file, or if orch finds a credential in it.
Only operators who may deploy the stack can inspect those.`,
		Args: cli.Exactly("a config, STACK/CONFIG"),
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		stack, name, ok := strings.Cut(args[0], "/")
		if !ok {
			return cli.Exit(2, fmt.Sprintf(
				"orch: %q is not a config: write STACK/CONFIG; `orch config ls` lists them", args[0]))
		}
		all, err := configs(cmd.Context(), client, stack)
		if err != nil {
			return err
		}
		for _, c := range all {
			if c.Config.Name != name {
				continue
			}
			if string(c.Config.Content) == spec.Withheld {
				return fmt.Errorf("config %s is private: only operators who may deploy stack %s can read it, so ask "+
					"one of them", args[0], stack)
			}
			if content {
				_, err := cmd.OutOrStdout().Write(c.Config.Content)
				return err
			}
			out := inspectedConfig{
				Stack: c.Stack, Name: name, Digest: c.Config.Digest, Services: c.Services, Release: c.Release,
				Content: string(c.Config.Content),
			}
			if c.Since != nil {
				out.Since = new(c.Since.AsTime())
			}
			return cli.PrintJSON(cmd, out)
		}
		return fmt.Errorf("stack %s has no config %q; `orch config ls %s` lists them", stack, name, stack)
	})
	cmd.Flags().BoolVar(&content, "content", false, "print only the raw content")
	return cmd
}
