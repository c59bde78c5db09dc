package deploy

import (
	"fmt"

	"github.com/spf13/cobra"
)

// deployCommand is `orch run -d` under the name that the manual uses for production.
func deployCommand() *cobra.Command {
	o := &runOptions{}
	cmd := o.command()
	cmd.Use, cmd.Short = "deploy [PLAYBOOK]", "Deploy a playbook and leave it running"
	cmd.Long = `Deploy a playbook, wait until the cluster runs what it declares, and exit. The
playbook becomes the next release of its stack; only services that changed are
updated.

Without a context or a cluster on this machine, this command starts one here,
which runs in the background until ` + "`orch down`" + `.

Images that the playbook declares with build() are built on this machine and
pushed to the cluster first, unless it has an image of the same source. See
` + "`orch help build`" + `.

The release records the playbook's Git commit, its subject, whether there were
uncommitted changes, and --message. A new commit or message alone is not a
change.

If the release would revert what operators changed since the last one (a scale,
a rollback, a parameter), orch asks for confirmation; without a terminal, it
needs --yes. --keep starts from the stack's current parameters and replica
counts instead. --plan doesn't ask, as ` + "`orch plan`" + ` has warned of this.

orch also asks before it takes one of these risks. Without a terminal, or with
--yes, the release is refused unless --accept names the risk:

  empty-data      a service would start without the data that it has now
  lockout         a database would refuse the password of its clients
  no-certificate  a hostname would be down until its first certificate arrives
  no-snapshot     a new image would write to a volume without room for a copy
  old-image       the registry is unavailable, so a tag would keep its old image
  other-project   the stack was deployed from another repository or folder
  other-env       the stack has another --env-file, or its .env is missing
  second-stack    a second stack would stand in for one that has the data

If a node already has a volume under orch's name for it, which no cluster owns,
or one that Compose created for the project (see formerly in ` + "`orch doc volume`" + `),
orch asks whether to adopt it. --yes adopts it; otherwise its tasks wait.

--plan deploys exactly what ` + "`orch plan --out FILE`" + ` showed, or refuses if there
is a newer release or the rollouts would take different steps. If one service
fails, the whole release is rolled back (see stack(on_failure) in
` + "`orch doc stack`" + `).

Each service gets a line with its state, how many of its tasks are ready, and
what it is waiting for. Exits with 0 once the stack has converged, with 1 and
the reasons if it doesn't, and with 2 if the playbook is invalid, in which case
nothing was changed. If somebody scales a service meanwhile, the command follows
the release of that scale, which includes its changes.

--no-wait exits with 0 as soon as the cluster has accepted the release, which
may still fail. It adopts no volume, even with --yes.`
	cmd.Example = "  orch deploy web.star\n  orch deploy web.star --set tag=v2 --context production\n" +
		"  orch plan web.star --out web.plan; orch deploy --plan web.plan"
	detach := cmd.Flags().Lookup("detach")
	_ = detach.Value.Set("true") // valid for a bool
	detach.DefValue, detach.Hidden = "true", true
	cmd.Flags().BoolVar(&o.noWait, "no-wait", false, "exit once the cluster has accepted the release")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case o.noWait:
			o.detach = true // a cluster that this command starts has to outlast it
		case detach.Changed && o.detach: // in other commands, -d doesn't wait, but here scripts rely on the wait
			fmt.Fprintln(cmd.ErrOrStderr(), "Note: `orch deploy` waits for the release even with -d. "+
				"To exit without waiting, use --no-wait.")
		}
		return o.run(cmd, o.Path(args))
	}
	return cmd
}
