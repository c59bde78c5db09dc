package cluster

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/doctor"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/security/grants"
	"orch/internal/shellwords"
)

func clusterDoctor() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "doctor", Short: "Find problems in the cluster and suggest fixes", Args: cli.Exactly(),
		Long: `Check engines, nodes, runtimes, ports, networks, certificates, volumes,
backups, images, releases, services, requests, routes and webhooks, and print
each problem with the next step. Exits with 1 if there are any, which is always
the case while a service has no ready task, most of its requests fail, a backup
is late, or the cluster can't accept changes. Notes aren't problems. They
are about things like a release in progress, a stopped stack, a closed port
that no client has tried, and grants that operators inherited in an upgrade.

After ` + "`orch problem acknowledge`" + `, a problem stays listed but doesn't count.

With -o json, each finding has a code that doesn't change between versions.

` + "`orch network check`" + ` shows each connection between nodes, and ` + "`orch route check`" + `
how clients reach hostnames.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
			if err := cli.CheckOutput(output, "text", "json"); err != nil {
				return err
			}
			report, err := doctor.Examine(cmd.Context(), client, doctor.Options{})
			if err != nil {
				return err
			}
			if report.Sampled > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "Networks were checked from %d of %d nodes; "+
					"`orch network check` checks from all.\n", report.Sampled, report.Nodes)
			}
			if output == "json" {
				err = cli.PrintJSON(cmd, reportJSON{
					findingsJSON(report.Findings), findingsJSON(report.Notes), findingsJSON(report.Acknowledged),
				})
			} else {
				printReport(cmd.OutOrStdout(), report)
				printHowToAcknowledge(cmd.ErrOrStderr(), report)
			}
			if err == nil && len(report.Findings) > 0 {
				return cli.Exit(1, "orch: "+cli.Counted(len(report.Findings), "problem"))
			}
			return err
		}),
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	return cmd
}

func printReport(w io.Writer, report *doctor.Report) {
	if report.ClockDoubt != "" {
		fmt.Fprintf(w, "Note on the leader: %s.\n    If `date` on its host is right, there is nothing to do.\n",
			term.Line(report.ClockDoubt))
	}
	for _, id := range slices.Sorted(maps.Keys(report.VolumeNotes)) {
		fmt.Fprintf(w, "Note on volume %s: %s.\n", term.Line(id), term.Line(report.VolumeNotes[id]))
	}
	for _, note := range report.SecretNotes {
		fmt.Fprintf(w, "Note: %s.\n", term.Line(note))
	}
	printInherited(w, report)
	nothing := "Nothing"
	for _, f := range report.Notes {
		if f.Code != problem.CodeStackIdle {
			nothing = "Nothing else"
		}
		f.About = "Note on " + f.About
		printFinding(w, f, "")
	}
	for _, f := range report.Acknowledged {
		nothing = "Nothing else"
		f.About = "Acknowledged: " + f.About
		printFinding(w, f, "")
	}
	for _, f := range report.Findings {
		printFinding(w, f, "")
	}
	if len(report.Findings) == 0 {
		fmt.Fprintf(w, "%s is wrong with %s, %s and %s.\n", nothing, cli.Counted(report.Engines, "engine"),
			cli.Counted(report.Nodes, "node"), cli.Counted(report.Stacks, "stack"))
	}
}

// reportJSON is the output of `orch doctor -o json`.
type reportJSON struct {
	Problems     []findingJSON `json:"problems"`
	Notes        []findingJSON `json:"notes"`
	Acknowledged []findingJSON `json:"acknowledged"`
}

type findingJSON struct {
	Code         problem.Code  `json:"code"`
	Severity     string        `json:"severity"`
	Kind         problem.Kind  `json:"kind"`
	Subject      string        `json:"subject"`
	Stack        string        `json:"stack,omitempty"`
	Message      string        `json:"message"`
	Fix          string        `json:"fix"`
	Steps        []stepJSON    `json:"steps,omitempty"`
	Consequences []findingJSON `json:"consequences,omitempty"`

	Acknowledgement *acknowledgementJSON `json:"acknowledgement,omitempty"`
}

func findingsJSON(all []problem.Finding) []findingJSON {
	out := []findingJSON{}
	for _, f := range all {
		out = append(out, findingJSON{
			Code: f.Code, Severity: f.Severity.String(), Kind: f.Subject.Kind, Subject: f.Subject.ID,
			Stack: f.Subject.Stack, Message: f.Title() + ": " + f.Problem, Fix: f.Advice, Steps: stepsJSON(f.Steps),
			Consequences: findingsJSON(f.Consequences), Acknowledgement: acknowledgementJSONOf(f.Acknowledgement),
		})
	}
	return out
}

type stepJSON struct {
	Command       string `json:"command,omitempty"`
	Effect        string `json:"effect,omitempty"`
	Condition     string `json:"condition,omitempty"`
	AfterPrevious bool   `json:"after_previous,omitempty"`
	DiscardsData  bool   `json:"discards_data,omitempty"`
}

func stepsJSON(all []*api.AdviceStep) (out []stepJSON) {
	for _, s := range all {
		out = append(out, stepJSON{
			Command: s.Command, Effect: s.Effect, Condition: s.Condition,
			AfterPrevious: s.AfterPrevious, DiscardsData: s.DiscardsData,
		})
	}
	return out
}

// printFinding prints a finding with its fix, and its consequences below it.
func printFinding(w io.Writer, f problem.Finding, indent string) {
	fmt.Fprintf(w, "%s%s: %s\n%[1]s    %[4]s\n", indent, term.Line(f.Title()), term.Line(f.Problem),
		term.Line(f.Advice))
	printAcknowledgement(w, f, indent)
	if len(f.Consequences) > 0 {
		fmt.Fprintln(w, "  As a result:")
	}
	for _, c := range f.Consequences {
		printFinding(w, c, "    ")
	}
}

// printInherited lists the grants that an upgrade has made.
func printInherited(w io.Writer, report *doctor.Report) {
	for _, a := range report.Inherited {
		fmt.Fprintf(w, "Note: %s inherited %s in the upgrade, for what its stacks already used:\n",
			term.Line(a.Holder), cli.Counted(len(a.Inherited), "grant"))
		words := shellwords.Quote(a.Holder)
		for _, grant := range a.Inherited {
			words += " " + shellwords.Quote(grant)
			if why := grants.WhyRoot(grant); why != "" {
				grant += " (root on the nodes: " + why + ")"
			}
			fmt.Fprintf(w, "    %s\n", term.Line(grant))
		}
		if !report.ForAdmin {
			fmt.Fprintln(w, "  An admin can confirm or revoke inherited grants.")
			continue
		}
		fmt.Fprintf(w, "  To confirm: orch operator allow %s\n  To revoke:  orch operator disallow %[1]s\n",
			term.Line(words))
	}
}
