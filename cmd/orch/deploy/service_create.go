package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/playbooks/compose"
)

// ServiceCreate returns `orch service create`.
func ServiceCreate() *cobra.Command {
	f := &serviceFlags{}
	o := &runOptions{detach: true, output: "text"}
	var name, mode, parallelism, delay, monitor, order, onFailure string
	var replicas uint32
	var show bool
	cmd := &cobra.Command{
		Use:   "create [flags] IMAGE [COMMAND...]",
		Short: "Create a service from flags, like docker service create",
		Long: `Create a service from the flags of ` + "`docker service create`" + `, and wait until it
runs. orch writes a playbook for it and deploys that; --print prints it instead.
A service NAME is in a stack of the same name: ` + "`orch ps NAME`" + `. Later,
` + "`orch service update`" + ` changes it, or save the playbook with --print and continue
with ` + "`orch deploy`" + `.`,
		Example: `  orch service create --name web --replicas 3 -p 8080:80 nginx:1.30
  orch service create --name web --print nginx:1.30 > web.star`,
		Args: cli.AtLeastOne("an image"),
	}
	f.add(cmd)
	flags := cmd.Flags()
	flags.StringVar(&name, "name", "", "`name` of the service, or STACK/SERVICE (default: the image's name)")
	flags.StringVar(&mode, "mode", "replicated", "replicated, or global: one task on each node")
	flags.Uint32Var(&replicas, "replicas", 1, "`number` of tasks")
	flags.StringVar(&parallelism, "update-parallelism", "", "`number` of tasks that an update replaces at once")
	flags.StringVar(&delay, "update-delay", "", "`time` between the steps of an update, such as 10s")
	flags.StringVar(&monitor, "update-monitor", "", "`time` that new tasks must stay ready (default 10s)")
	flags.StringVar(&order, "update-order", "", "start-first or stop-first")
	flags.StringVar(&onFailure, "update-failure-action", "", "rollback, pause or continue")
	flags.BoolVar(&show, "print", false, "print the playbook instead of deploying it")
	flags.DurationVar(&o.timeout, "timeout", 10*time.Minute, "stop waiting after this `time`; 0 waits forever")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		stack, service, both := strings.Cut(name, "/")
		stack = cmp.Or(stack, imageName(args[0]))
		if !both {
			service = stack
		}
		deploy := object{"mode": mode}
		if flags.Changed("replicas") {
			deploy["replicas"] = int(replicas)
		}
		update := object{}
		for key, value := range map[string]string{
			"parallelism": parallelism, "delay": delay, "monitor": monitor, "order": order, "failure_action": onFailure,
		} {
			if value != "" {
				update[key] = value
			}
		}
		if len(update) > 0 {
			deploy["update_config"] = update
		}
		project, err := f.project(stack, service, args, deploy)
		if err != nil {
			return cli.Exit(2, "orch: "+err.Error())
		}
		var info *api.InfoResponse
		if !show {
			if info, err = callerInfo(cmd.Context()); err != nil {
				return err
			}
		}
		// An operator who is limited to stacks can't create secrets of the cluster.
		p, err := importFlags(cmd, project, compose.Options{Deploy: true, OwnSecrets: len(info.GetStacks()) > 0})
		if err != nil {
			return err
		}
		if show {
			_, err := cmd.OutOrStdout().Write(p.Text)
			return err
		}
		if err := checkStackIsNew(cmd.Context(), p.Name, service); err != nil {
			return err
		}
		return withFiles(p, func(path string) error {
			o.generated = p
			return o.run(cmd, path)
		})
	}
	return cmd
}

// callerInfo returns the cluster's information, which has the operator's limits, or nil if there is no cluster.
func callerInfo(ctx context.Context) (*api.InfoResponse, error) {
	client, err := clients.Connect(ctx)
	if errors.Is(err, clients.ErrNoCluster) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return clients.Call(ctx, client.Info, &api.InfoRequest{})
}

// importFlags returns the playbook of a project that was made from flags.
func importFlags(cmd *cobra.Command, project *compose.Project, options compose.Options) (*compose.Playbook, error) {
	p, err := compose.Import(project, options)
	var problems []string
	if all, ok := errors.AsType[*compose.Error](err); ok {
		for _, n := range all.Problems {
			problems = append(problems, "orch: "+n.Text)
		}
	} else if err != nil {
		return nil, err
	} else {
		for _, n := range p.Notes {
			if n.Todo { // in a playbook, a person would have to decide
				problems = append(problems, "orch: "+n.Text)
			} else {
				fmt.Fprintln(cmd.ErrOrStderr(), n.Text)
			}
		}
	}
	if len(problems) > 0 {
		return nil, cli.Exit(2, strings.Join(problems, "\n"))
	}
	return p, nil
}

// imageName returns the name of an image without its registry and tag: web for example.com/shop/web:1.
func imageName(image string) string {
	image = image[strings.LastIndexByte(image, '/')+1:]
	image, _, _ = strings.Cut(image, "@")
	image, _, _ = strings.Cut(image, ":")
	return image
}

// checkStackIsNew returns an error if a stack exists already: a playbook with one service would replace it.
func checkStackIsNew(ctx context.Context, stack, service string) error {
	client, err := clients.Connect(ctx)
	if errors.Is(err, clients.ErrNoCluster) {
		return nil
	}
	if err != nil {
		return err
	}
	r, err := clients.Call(ctx, client.ListStacks, &api.ListStacksRequest{})
	if err != nil {
		return err
	}
	for _, s := range r.Stacks {
		if s.Stack == stack {
			return fmt.Errorf("stack %s already exists: `orch service update` changes its services, and `orch stack "+
				"playbook %s` prints its playbook, to which you can add %s", stack, stack, service)
		}
	}
	return nil
}

// withFiles writes a playbook and the files that it reads to a temporary folder, for do.
func withFiles(p *compose.Playbook, do func(path string) error) error {
	dir, err := os.MkdirTemp("", "orch-playbook-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	root := filepath.Join(dir, p.Name+".star")
	if err := os.WriteFile(root, p.Text, 0o600); err != nil {
		return err
	}
	for name, content := range p.Files {
		file := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(file, content, 0o600); err != nil {
			return err
		}
	}
	return do(root)
}

// Generated deploys the text of a playbook for a stack, and waits until that runs.
func Generated(cmd *cobra.Command, stack, text string) error {
	p := &compose.Playbook{Name: stack, Text: []byte(text)}
	o := &runOptions{detach: true, output: "text", timeout: 10 * time.Minute, generated: p}
	return withFiles(p, func(path string) error { return o.run(cmd, path) })
}
