package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	xterm "golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/orch/inside"
)

// An announcer prints the first line of a command, which names the cluster that it acts on.
type announcer func(cmd *cobra.Command, args []string)

// announcers has the announcer of each command, by its path. An entry for a group covers its subcommands.
// TestEveryCommandHasAnAnnouncer fails for a command that is missing.
var announcers = []struct {
	announce announcer
	paths    []string
}{
	// These change the cluster of the context in use, or show what would change there.
	{announceCurrent, []string{
		"run", "deploy", "rollback", "run-once", "plan", "build", "rebalance", "ui",
		"backup cancel", "backup rm", "backup run", "backup target add", "backup target rm", "backup verify",
		"cluster autolock", "cluster ca rotate", "cluster login off", "cluster login set", "cluster token",
		"cluster trust add", "cluster trust rm", "cluster ui link", "cluster ui off", "cluster ui on",
		"image prune",
		"job cancel", "job run",
		"node activate", "node demote", "node drain", "node label", "node pause", "node promote",
		"node public-address", "node rm",
		"operator add", "operator allow", "operator disallow", "operator limit", "operator rm",
		"problem acknowledge", "problem withdraw",
		"registry login", "registry logout",
		"rollout abort", "rollout pause", "rollout promote", "rollout resume", "rollout retry", "rollout signal",
		"route maintenance off", "route maintenance on", "route renew", "route retry",
		"secret create", "secret rm", "secret rotate",
		"service restart", "service rm", "service rollback", "service scale", "service set", "service update",
		"stack refresh", "stack rm", "stack rollback", "stack start", "stack stop",
		"volume abandon", "volume adopt", "volume import", "volume move", "volume purge", "volume rm",
		"volume undelete", "volume restore", "volume recover", "volume rename",
		"webhook add", "webhook rm", "webhook test",
	}},
	{announceIf(isDeploying), []string{"service create"}},
	{announceIf(hasSettings), []string{"route settings", "cluster log-archive"}},
	{announceIf(hasArguments), []string{"image checks"}},
	{announceIf(isUpload), []string{"cp"}},
	// Standard error belongs to the program in the task, so scripts get nothing else there.
	{announceIf(isWatched), []string{"attach", "console", "exec"}},

	// These change this machine, whichever context is in use.
	{announceLocal, []string{
		"down", "cluster advertise", "cluster leave", "cluster reconnect", "cluster recover", "cluster unlock",
	}},
	{announceInit, []string{"cluster init"}},
	{announceJoin, []string{"join"}},
	{announceRestore, []string{"cluster restore"}},

	// These learn their cluster from a file, and call cli.Announce themselves.
	{nil, []string{"bootstrap", "login", "upgrade"}},
	// These are daemons, whose standard error is a log, and commands that only orch runs.
	{nil, []string{"agent", "engine", "host", "cluster ui serve"}},
	// These only read from a cluster.
	{nil, []string{
		"audit", "doctor", "events", "explain", "logs", "metrics", "port-forward", "ps", "stats", "status", "top",
		"backup ls", "backup target key", "backup target ls",
		"cluster backup", "cluster doctor", "cluster info", "cluster login file", "cluster unlock-key",
		"cluster trust ls",
		"config inspect", "config ls", "job history", "job ls", "network check", "network inspect", "network ls",
		"node inspect", "node ls", "node ps", "operator ls", "rollout inspect", "rollout ls", "rollout watch",
		"operator inspect", "registry ls", "route check", "route inspect", "route ls", "route root",
		"secret inspect", "secret ls", "secret recipient", "secret watch",
		"service inspect", "service logs", "service ls", "service ps", "service scaling",
		"stack ls", "stack playbook", "stack ps", "stack releases",
		"volume export", "volume inspect", "volume ls", "webhook ls", "image ls", "image outdated",
	}},
	// These work with files and texts on this machine.
	{nil, []string{
		"completion", "context", "doc", "eval", "fmt", "help", "import", "lint", "lsp", "man", "mod", "new", "params",
		"repl", "swarm", "test", "version", cobra.ShellCompRequestCmd,
	}},
}

// announce runs before each command. One without an entry in announcers counts as a change to the cluster.
func announce(cmd *cobra.Command, args []string) {
	if cmd.HasSubCommands() {
		return // a group only prints its help or an error
	}
	switch a, known := announcerOf(cmd); {
	case !known:
		announceCurrent(cmd, args)
	case a != nil:
		a(cmd, args)
	}
}

// announcerOf returns the entry of announcers for a command.
func announcerOf(cmd *cobra.Command) (a announcer, known bool) {
	_, path, _ := strings.Cut(cmd.CommandPath()+" ", " ")
	for _, entry := range announcers {
		for _, p := range entry.paths {
			if strings.HasPrefix(path, p+" ") {
				return entry.announce, true
			}
		}
	}
	return nil, false
}

func announceCurrent(cmd *cobra.Command, _ []string) {
	// Without a target, the command can't connect, and reports why.
	if t, err := clients.CurrentTarget(); err == nil && (t.Address != "" || clients.CanHost()) {
		cli.Announce(cmd, t.Line(), t.Place())
	}
}

func announceLocal(cmd *cobra.Command, _ []string) {
	t := clients.LocalTarget()
	cli.Announce(cmd, t.Line(), t.Place())
}

func announceInit(cmd *cobra.Command, _ []string) {
	announceFirstStart(cmd, "%s, to be created on %s", cmd.Flag("cluster").Value.String())
}

func announceJoin(cmd *cobra.Command, engines []string) {
	announceFirstStart(cmd, "the one at %s, to be joined by %s", strings.Join(engines, ", "))
}

func announceRestore(cmd *cobra.Command, args []string) {
	announceFirstStart(cmd, "the one in %s, to be restored on %s",
		strings.Join(args, "")+cmd.Flag("from").Value.String())
}

// announceFirstStart names a cluster that this machine isn't in yet. format takes the cluster and this machine.
func announceFirstStart(cmd *cobra.Command, format, cluster string) {
	machine := clients.Target{Host: clients.Hostname()}.Place()
	cli.Announce(cmd, "Cluster: "+fmt.Sprintf(format, cluster, machine), machine)
}

// announceIf returns the announcer of a command that changes the cluster only with some arguments.
func announceIf(changes func(cmd *cobra.Command, args []string) bool) announcer {
	return func(cmd *cobra.Command, args []string) {
		if changes(cmd, args) {
			announceCurrent(cmd, args)
		}
	}
}

// isDeploying reports whether `orch service create` deploys its playbook.
func isDeploying(cmd *cobra.Command, _ []string) bool {
	return cmd.Flag("print").Value.String() != "true"
}

// hasSettings reports whether `orch route settings` has a flag that sets something.
func hasSettings(cmd *cobra.Command, _ []string) bool {
	found := false
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name != "output" && f.Name != "context" {
			found = true
		}
	})
	return found
}

func hasArguments(_ *cobra.Command, args []string) bool { return len(args) > 0 }

// isUpload reports whether `orch cp` copies into a task.
func isUpload(_ *cobra.Command, args []string) bool { return inside.IsInTask(args[1]) }

// isWatched reports whether standard error is a terminal.
func isWatched(cmd *cobra.Command, _ []string) bool {
	f, ok := term.Raw(cmd.ErrOrStderr()).(*os.File)
	return ok && xterm.IsTerminal(int(f.Fd()))
}
