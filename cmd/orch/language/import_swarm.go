package language

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/playbooks/compose"
	"orch/playbooks/compose/swarm"
)

func importSwarm() *cobra.Command {
	output, check := "", false
	cmd := &cobra.Command{
		Use: "swarm [STACK]", Short: "Convert the stacks of a Docker Swarm to playbooks",
		Long: `Convert a stack of a running Docker Swarm to a playbook and print it, or write
playbooks for all stacks with -o. Services without a stack become the stack
"` + swarm.Alone + `".

It uses the docker CLI, which must be connected to a manager: DOCKER_HOST or
DOCKER_CONTEXT choose one. Nothing in the Swarm changes.

Settings that have no equivalent are listed on stderr, followed by the steps to
migrate the stack using the same hosts and volumes. --check compares what the
Swarm and this cluster run.`,
		Example: "  orch import swarm shop > shop.star\n" +
			"  DOCKER_HOST=ssh://root@manager1 orch import swarm -o playbooks/",
		Args: cli.UpTo(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if check {
				return checkSwarm(cmd, strings.Join(args, ""))
			}
			return runImportSwarm(cmd, args, output)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "",
		"write the playbooks to this `folder`, with the files\nthat they read")
	cmd.Flags().BoolVar(&check, "check", false, "compare the services that run in the Swarm and in orch")
	return cmd
}

func runImportSwarm(cmd *cobra.Command, args []string, output string) error {
	cluster, err := readSwarm(cmd.Context())
	if err != nil {
		return err
	}
	stacks := swarm.Stacks(cluster)
	names := cli.Texts(stacks, func(s *swarm.Stack) string { return s.Name })
	if len(args) == 1 {
		stacks = slices.DeleteFunc(stacks, func(s *swarm.Stack) bool { return s.Name != args[0] })
	}
	switch {
	case len(names) == 0:
		return errors.New("the Swarm has no services")
	case len(stacks) == 0:
		return fmt.Errorf("the Swarm has no stack %q; it has %s", args[0], strings.Join(names, ", "))
	case len(stacks) > 1 && output == "":
		return fmt.Errorf("the Swarm has %d stacks: name one (%s), or write all with -o FOLDER",
			len(names), strings.Join(names, ", "))
	}
	for _, s := range stacks {
		if err := importStack(cmd, s, output); err != nil {
			return fmt.Errorf("cannot import stack %s: %w", s.Name, err)
		}
	}
	return nil
}

func importStack(cmd *cobra.Command, s *swarm.Stack, output string) error {
	playbook, err := compose.Import(s.Project, compose.Options{})
	if err != nil {
		return err
	}
	for _, n := range slices.Concat(s.Notes, playbook.Notes) {
		fmt.Fprintln(cmd.ErrOrStderr(), n)
	}
	if err := checkImported(cmd, playbook); err != nil {
		return err
	}
	file := playbook.Name + ".star"
	if output == "" {
		if _, err := cmd.OutOrStdout().Write(playbook.Text); err != nil {
			return err
		}
	} else if file, err = writePlaybook(cmd, playbook, output); err != nil {
		return err
	}
	fmt.Fprint(cmd.ErrOrStderr(), s.Steps(playbook, file))
	return nil
}

// readSwarm asks the command docker for all objects of the Swarm: it knows contexts, SSH and TLS.
func readSwarm(ctx context.Context) (*swarm.Cluster, error) {
	c, err := inspectSwarm(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the Swarm: %w", err)
	}
	return c, nil
}

func inspectSwarm(ctx context.Context) (*swarm.Cluster, error) {
	services, err := inspectAll(ctx, "service")
	if err != nil {
		return nil, err
	}
	c := &swarm.Cluster{Services: services}
	if len(services) == 0 {
		return c, nil // there is nothing to import, and `docker service ps` needs a service
	}
	if c.Networks, err = inspectAll(ctx, "network", "--filter", "scope=swarm"); err != nil {
		return nil, err
	}
	if c.Configs, err = inspectAll(ctx, "config"); err != nil {
		return nil, err
	}
	if c.Nodes, err = inspectAll(ctx, "node"); err != nil {
		return nil, err
	}
	c.Tasks, err = runningTasks(ctx, services)
	return c, err
}

// inspectAll returns all objects of a kind, as `docker KIND ls` lists them with these flags.
func inspectAll(ctx context.Context, kind string, flags ...string) ([]map[string]any, error) {
	ids, err := docker(ctx, append([]string{kind, "ls", "-q"}, flags...)...)
	if err != nil || len(bytes.Fields(ids)) == 0 {
		return nil, err
	}
	return inspect(ctx, []string{kind, "inspect"}, strings.Fields(string(ids)))
}

func runningTasks(ctx context.Context, services []map[string]any) ([]map[string]any, error) {
	args := []string{"service", "ps", "-q", "--filter", "desired-state=running"}
	for _, s := range services {
		id, _ := s["ID"].(string)
		args = append(args, id)
	}
	ids, err := docker(ctx, args...)
	if err != nil || len(bytes.Fields(ids)) == 0 {
		return nil, err
	}
	return inspect(ctx, []string{"inspect", "--type", "task"}, strings.Fields(string(ids)))
}

// inspectBatchSize is how many objects one command inspects, as the length of its arguments is limited.
const inspectBatchSize = 1000

func inspect(ctx context.Context, command, ids []string) (all []map[string]any, err error) {
	for some := range slices.Chunk(ids, inspectBatchSize) {
		out, err := docker(ctx, append(slices.Clone(command), some...)...)
		if err != nil {
			return nil, err
		}
		var found []map[string]any
		if err := json.Unmarshal(out, &found); err != nil {
			return nil, fmt.Errorf("docker %s: %w", strings.Join(command, " "), err)
		}
		all = append(all, found...)
	}
	return all, nil
}

// dockerTimeout is how long a docker command may take. It leaves time for the prompts of an ssh:// host.
const dockerTimeout = 10 * time.Minute

func docker(ctx context.Context, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, dockerTimeout,
		fmt.Errorf("no response within %s: check Docker with `docker info`", dockerTimeout))
	defer cancel()
	cmd := exec.CommandContext(ctx, "docker", args...)
	var out, problem bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &problem
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	switch text := strings.TrimSpace(problem.String()); {
	case errors.Is(err, exec.ErrWaitDelay): // it has succeeded, and left an ssh behind
		return out.Bytes(), nil
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("docker %s %s: %w", args[0], args[1], context.Cause(ctx))
	case errors.Is(err, exec.ErrNotFound):
		return nil, errors.New("the docker command is missing: run this on a manager of the Swarm")
	case strings.Contains(text, "not a swarm manager"):
		return nil, errors.New("this Docker isn't a manager of a Swarm: run this on one, or set DOCKER_HOST=ssh://HOST")
	case err != nil && text != "":
		return nil, fmt.Errorf("docker %s %s: %s", args[0], args[1], text)
	case err != nil:
		return nil, fmt.Errorf("docker %s %s: %w", args[0], args[1], err)
	}
	return out.Bytes(), nil
}
