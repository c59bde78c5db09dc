package deploy

import "github.com/spf13/cobra"

// deployCommand is `orch run -d` under the name that people try first.
func deployCommand() *cobra.Command {
	cmd := runCommand()
	cmd.Use, cmd.Short = "deploy [PLAYBOOK]", "Deploy a playbook and leave it running (orch run -d)"
	cmd.Long = `Deploy a playbook, wait until the cluster runs what it declares, and exit. This
is the same as ` + "`orch run -d`" + `: a cluster that it starts on this machine keeps
running in the background until ` + "`orch down`" + `.

` + "`orch help run`" + ` explains confirmations, plans and exit codes.`
	cmd.Example = "  orch deploy web.star\n  orch deploy web.star --set tag=v2 --context production"
	detach := cmd.Flags().Lookup("detach")
	_ = detach.Value.Set("true") // valid for a bool
	detach.DefValue, detach.Hidden = "true", true
	return cmd
}
