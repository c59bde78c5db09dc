package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/internal/sizelimit"
)

func contextCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "context", Short: "Manage the contexts that select a cluster",
		Long: `A context holds what you need to connect to a cluster: the addresses of its
engines and your certificate, or the ssh address of an engine's host.
` + "`orch bootstrap`" + ` saves one for you; an admin creates one for others with
` + "`orch operator add`" + `. Every command accepts --context NAME, or $ORCH_CONTEXT; the
name may also be ssh://[user@]host. The context "local" is the cluster of this
machine.`,
	}
	cmd.AddCommand(contextLs(), contextUse(), contextAdd(), contextImport(), contextRm())
	return cmd
}

func contextLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List contexts and mark the current one with *", Args: cli.Exactly()}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		names, err := clients.ContextNames()
		if err != nil {
			return err
		}
		current, err := clients.CurrentContext()
		if err != nil {
			return err
		}
		if current == "" {
			current = clients.LocalContext
		}
		t := &cli.Table{Header: []string{"", "NAME", "CLUSTER", "ROLE", "REACHED BY"}}
		for _, name := range names {
			mark, cluster, role, by := "", "", "admin", "this machine"
			if name == current {
				mark = "*"
			}
			if name != clients.LocalContext {
				c, err := clients.ReadContext(name)
				if err != nil {
					return err
				}
				if by = c.SSH; by == "" {
					creds, err := c.ParseCredentials()
					if err != nil {
						return fmt.Errorf("context %q is corrupt: %w", name, err)
					}
					cluster, role, by = creds.ClusterName, creds.Role, render.EngineNames(creds.Engines)
				}
			}
			t.Add(mark, name, cluster, role, by)
		}
		return t.Print(cmd, "table")
	}
	return cmd
}

func contextUse() *cobra.Command {
	return &cobra.Command{Use: "use NAME", Short: "Set the default context",
		Args: cli.Exactly("a context's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] != clients.LocalContext {
				if _, err := clients.ReadContext(args[0]); err != nil {
					return err
				}
			}
			return cli.Report(cmd, clients.UseContext(args[0]), "Commands use context %s from now on.", args[0])
		}}
}

func contextAdd() *cobra.Command {
	return &cobra.Command{
		Use: "add NAME ssh://[USER@]HOST[:PORT]", Short: "Add a context that reaches an engine's host over SSH",
		Args: cli.Exactly("a name", "where to reach it: ssh://[user@]host[:port]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !strings.HasPrefix(args[1], "ssh://") {
				return cli.Exit(2, fmt.Sprintf("orch: %q: want ssh://[user@]host[:port]; `orch context import` adds "+
					"a file that `orch operator add` wrote", args[1]))
			}
			return saveContext(cmd, args[0], &clients.Context{SSH: args[1]})
		},
	}
}

func contextImport() *cobra.Command {
	return &cobra.Command{
		Use: "import NAME FILE", Short: "Add a context that an admin created with `orch operator add`",
		Args: cli.Exactly("a name", "a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := sizelimit.Text.ReadFile(args[1])
			if err != nil {
				return fmt.Errorf("cannot read the context: %w", err)
			}
			c := &clients.Context{}
			if err := json.Unmarshal(b, c); err != nil || c.Key == "" {
				return fmt.Errorf("%s is not a context: it has to be a file that `orch operator add` wrote", args[1])
			}
			if _, err := c.ParseCredentials(); err != nil {
				return fmt.Errorf("%s is corrupt: %w", args[1], err)
			}
			return saveContext(cmd, args[0], c)
		},
	}
}

// saveContext saves a context under the name that the operator chose.
func saveContext(cmd *cobra.Command, name string, c *clients.Context) error {
	err := clients.WriteContext(name, c)
	return cli.Report(cmd, err, "Context %s is saved: `orch context use %s` makes it the default.", name, name)
}

func contextRm() *cobra.Command {
	return &cobra.Command{Use: "rm NAME", Short: "Remove a context", Args: cli.Exactly("a context's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := clients.ContextNames()
			if err != nil {
				return err
			}
			if args[0] == clients.LocalContext {
				return errors.New("context \"local\" is this machine's cluster: `orch down` stops it")
			}
			if !slices.Contains(names, args[0]) {
				return clients.UnknownContext(args[0])
			}
			return removeContext(cmd, args[0])
		}}
}

// removeContext removes a saved context. If it was the default, this machine's cluster becomes the default.
func removeContext(cmd *cobra.Command, name string) error {
	if err := clients.RemoveContext(name); err != nil {
		return err
	}
	if current, err := clients.CurrentContext(); err == nil && current == name && !clients.ContextOverridden() {
		err := clients.UseContext(clients.LocalContext)
		return cli.Report(cmd, err, "Context %s is removed; commands use this machine's cluster from now on.", name)
	}
	return cli.Report(cmd, nil, "Context %s is removed.", name)
}

// removeEndedContexts removes the contexts of clusters that no longer answer after their hosts were reset. clusters are
// their ids.
func removeEndedContexts(cmd *cobra.Command, clusters []string) error {
	names, err := clients.ContextNames()
	if err != nil || len(clusters) == 0 {
		return err
	}
	for _, name := range names {
		if name == clients.LocalContext {
			continue
		}
		c, err := clients.ReadContext(name)
		if err != nil || c.SSH != "" {
			continue // without credentials, its cluster is unknown
		}
		creds, err := c.ParseCredentials()
		if err != nil || !slices.Contains(clusters, creds.ClusterId) || contextWorks(cmd.Context(), name) {
			continue
		}
		if err := removeContext(cmd, name); err != nil {
			return err
		}
	}
	return nil
}

// UnreachableContextHint returns what to do about a saved context whose cluster is unreachable, or "" if err has
// another cause.
func UnreachableContextHint(err error) string {
	name, failed := clients.CurrentContext()
	if failed != nil || name == "" || connect.CodeOf(err) != connect.CodeUnavailable || connect.IsWireError(err) {
		return ""
	}
	return fmt.Sprintf("\nCommands use context %q. If its cluster is gone, remove it with `orch context rm %s`; "+
		"`orch context use local` returns to this machine's cluster.", name, name)
}
