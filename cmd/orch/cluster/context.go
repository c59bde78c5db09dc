package cluster

import (
	"cmp"
	"crypto/x509"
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
machine.

A file from ` + "`orch operator add`" + ` also works without an import: pass its path as
the name (with a slash, or ending in .json), or put its content into
$ORCH_CONTEXT_DATA, as it is or in base64. --context overrides both variables,
and they override the default. Setting both variables is an error.`,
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
		current = cmp.Or(current, clients.LocalContext)
		if clients.IsGivenContext(current) {
			names = append(names, current)
		}
		t := &cli.Table{Header: []string{"", "NAME", "CLUSTER", "ROLE", "REACHED BY"}}
		for _, name := range names {
			mark := ""
			if name == current {
				mark = "*"
			}
			row, err := describeContext(name)
			if err != nil {
				return err
			}
			t.Add(mark, name, row.cluster, row.role, row.reachedBy)
		}
		return t.Print(cmd, "table")
	}
	return cmd
}

// contextRow is what `orch context ls` shows about a context.
type contextRow struct{ cluster, role, reachedBy string }

// describeContext returns the row of a context. The local one and those over SSH use a daemon's socket, where everyone
// is an admin. They have no credentials that would name their cluster.
func describeContext(name string) (contextRow, error) {
	if name == clients.LocalContext {
		return contextRow{role: "admin", reachedBy: "this machine"}, nil
	}
	c, err := clients.ReadContext(name)
	if err != nil {
		return contextRow{}, err
	}
	if c.SSH != "" {
		return contextRow{role: "admin", reachedBy: c.SSH}, nil
	}
	creds, err := c.ParseCredentials()
	if err != nil {
		return contextRow{}, fmt.Errorf("context %q is corrupt: %w", name, err)
	}
	return contextRow{cluster: creds.ClusterName, role: creds.Role, reachedBy: render.EngineNames(creds.Engines)}, nil
}

func contextUse() *cobra.Command {
	return &cobra.Command{Use: "use NAME", Short: "Set the default context",
		Args: cli.Exactly("a context's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if clients.IsGivenContext(args[0]) {
				return cli.Exit(2, "orch: only a saved context can be the default: `orch context import` saves a file")
			}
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
		Long: "Save a file from `orch operator add`, or base64 of it, as a context. If FILE is\n" +
			"-, it is read from standard input. To select it, run `orch context use NAME`.\n" +
			"If NAME has another operator's key, that is kept as the context NAME-old.",
		Args: cli.Exactly("a name", "a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := importedContext(cmd, args[1])
			if err != nil {
				return err
			}
			return saveContext(cmd, args[0], c)
		},
	}
}

// importedContext returns the context in a file, or on standard input for "-".
func importedContext(cmd *cobra.Command, file string) (*clients.Context, error) {
	if file != "-" {
		return clients.ReadContextFile(file)
	}
	b, err := sizelimit.Text.Read("standard input", cmd.InOrStdin())
	if err != nil {
		return nil, fmt.Errorf("cannot read the context: %w", err)
	}
	return clients.ParseContext("standard input", b)
}

// saveContext saves a context under the name that the operator chose.
func saveContext(cmd *cobra.Command, name string, c *clients.Context) error {
	if name == clients.LocalContext {
		return errors.New(`context "local" is this machine's cluster: choose another name`)
	}
	if err := keepReplaced(cmd, name, c); err != nil {
		return err
	}
	err := clients.WriteContext(name, c)
	if current, _ := clients.CurrentContext(); current == name { // with an error, no context is selected
		return cli.Report(cmd, err, "Context %s is saved, and commands already use it.", name)
	}
	return cli.Report(cmd, err, "Context %[1]s is saved, but not selected, so commands don't use it yet.\n"+
		"Select it with `orch context use %[1]s`, or pass --context %[1]s to a command.", name)
}

// keepReplaced saves a context under another name if next would replace its operator's key, which may be the only copy.
func keepReplaced(cmd *cobra.Command, name string, next *clients.Context) error {
	names, err := clients.ContextNames()
	if err != nil || !slices.Contains(names, name) {
		return err
	}
	old, err := clients.ReadContext(name)
	if err != nil || old.Key == "" || holderOf(old) == holderOf(next) {
		return nil // an import is also how a corrupt context is repaired
	}
	kept := name + "-old"
	for n := 2; slices.Contains(names, kept); n++ {
		kept = fmt.Sprintf("%s-old-%d", name, n)
	}
	if err := clients.WriteContext(kept, old); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Context %s had another operator's key, which is kept as context %s.\n", name, kept)
	return nil
}

// holderOf identifies the cluster and the operator of a context, or returns "" if it has no certificate.
func holderOf(c *clients.Context) string {
	creds, err := c.ParseCredentials()
	if err != nil {
		return ""
	}
	certificate, err := x509.ParseCertificate(creds.Certificate)
	if err != nil {
		return ""
	}
	return creds.ClusterId + " " + certificate.Subject.String()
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

// contextsOf returns the names of the saved contexts of the clusters with some ids.
func contextsOf(clusters ...string) ([]string, error) {
	names, err := clients.ContextNames()
	var found []string
	for _, name := range names {
		c, err := clients.ReadContext(name)
		if name == clients.LocalContext || err != nil || c.SSH != "" {
			continue // without credentials, its cluster is unknown
		}
		if creds, err := c.ParseCredentials(); err == nil && slices.Contains(clusters, creds.ClusterId) {
			found = append(found, name)
		}
	}
	return found, err
}

// removeEndedContexts removes the contexts of clusters that refuse requests after their hosts were reset. clusters are
// their ids. The end of a rehearsal leaves the real cluster's contexts alone.
func removeEndedContexts(cmd *cobra.Command, clusters []string, rehearsal bool) error {
	names, err := contextsOf(clusters...)
	if err != nil {
		return err
	}
	for _, name := range names {
		if rehearsal && !strings.Contains(name, rehearsalSuffix) {
			continue
		}
		c, timedOut := reachCluster(cmd.Context(), name)
		if timedOut { // the cluster may run on other hosts, and the context may have its only admin key
			err = cli.Report(cmd, nil, "Context %s is kept, because its cluster didn't respond in time and may still "+
				"run. If it doesn't, run `orch context rm %s`.", name, name)
		} else if c == nil {
			err = removeContext(cmd, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// UnreachableContextHint returns what to do about a saved context whose cluster is unreachable, or "" if err has
// another cause.
func UnreachableContextHint(err error) string {
	name, failed := clients.CurrentContext()
	if failed != nil || name == "" {
		return ""
	}
	hasResponded := connect.IsWireError(err)
	if connect.CodeOf(err) != connect.CodeUnavailable || hasResponded {
		return ""
	}
	if strings.HasPrefix(name, "ssh://") { // it isn't saved, and ssh has said what is wrong
		return ""
	}
	if clients.IsGivenContext(name) {
		return fmt.Sprintf("\nCommands use the context in %s. If the engines' addresses have changed, "+
			"an admin has to create a new one with `orch operator add`.", name)
	}
	return fmt.Sprintf("\nCommands use context %q. If its hosts are up, `orch doctor` there tells whether they are "+
		"stopped or locked. If its cluster is gone for good, remove it with `orch context rm %s`; "+
		"`orch context use local` returns to this machine's cluster.", name, name)
}
