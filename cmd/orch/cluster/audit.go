package cluster

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/internal/wake"
)

// auditInterval is how often -f looks for new entries.
const auditInterval = time.Second

func auditCommand() *cobra.Command {
	var output string
	var follow bool
	var tail uint32
	cmd := &cobra.Command{
		Use: "audit", Short: "Show the audit log of operator actions", Args: cli.Exactly(),
		Long: `Print who deployed, changed or removed what, and who ran commands in tasks or
connected to their ports, oldest first. The cluster keeps the newest 10,000
entries, also in its backups.

` + "`orch audit -n 0 -f -o json >> FILE`" + ` exports them all and then new ones, one
JSON object a line; ` + "`... | logger -t orch`" + ` sends them to syslog.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		if err := cli.CheckOutput(output, "text", "json"); err != nil {
			return err
		}
		request := &api.AuditRequest{Most: tail}
		for {
			r, err := clients.Call(cmd.Context(), client.Audit, request)
			if err != nil {
				return err
			}
			for _, e := range r.Entries {
				request.From = e.Number + 1
				request.Most = 0 // --tail doesn't limit what follows
				if output == "json" {
					render.PrintEvent(cmd.OutOrStdout(), "audit", e)
					continue
				}
				fmt.Fprintf(cmd.OutOrStdout(), "%s  %-12s %s\n", e.Time.AsTime().Local().Format(time.DateTime), e.By,
					term.Line(auditText(e)))
			}
			if !follow {
				return nil
			}
			// If the log is still empty, 0 would ask for its tail again, and could skip entries.
			request.From = max(request.From, 1)
			if !wake.Sleep(cmd.Context(), auditInterval) {
				return nil
			}
		}
	})
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "follow new entries")
	cmd.Flags().Uint32VarP(&tail, "tail", "n", 100, "print the newest `number` of entries; 0: all")
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	return cmd
}

// auditText returns what an operator has done, and from where.
func auditText(e *api.AuditEntry) string {
	text := e.About + ": " + e.Did
	if e.Detail != "" {
		text += " (" + e.Detail + ")"
	}
	if e.From != "" {
		text += ", from " + e.From
	}
	if e.Ci != nil {
		text += fmt.Sprintf(", repository %s, commit %s, run %s", e.Ci.Repository, e.Ci.Commit, e.Ci.Run)
	}
	return text
}
