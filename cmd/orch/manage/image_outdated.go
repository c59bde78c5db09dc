package manage

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/internal/imagearchive"
	"orch/internal/span"
)

// checksTags is the command set since which engines check tags.
const checksTags = 14

var errNoTagChecks = errors.New("the cluster's engines are too old to check tags: run `orch upgrade`")

func imageOutdated() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "outdated [STACK]", Short: "Show which running images have newer versions", Args: cli.UpTo(1),
		Long: `List the images that services run, and whether their tags have newer ones. This
shows what the cluster's periodic checks have found, and asks no registry.

  current      the tag has no newer image for the nodes' platforms
  outdated     it has one; NEWER says how long ago a check first saw it
  not checked  it is unknown, and a note says why
  pinned       the playbook names a digest
  built        the playbook builds the image

AGE counts from the image's own date. If that is unknown or implausible, it
counts from the deployment, so the image may be older. The exit code is 0 even
if images are outdated.`,
		Example: "  orch image outdated\n  orch image outdated shop -o json",
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.ListImageStandingsRequest{Stack: strings.Join(args, "")}
		r, err := clients.Call(cmd.Context(), client.ListImageStandings, request)
		switch {
		case connect.CodeOf(err) == connect.CodeUnimplemented:
			return errNoTagChecks
		case err != nil:
			return err
		case output == "json":
			return cli.PrintMessage(cmd, r)
		}
		if err := standingTable(r.Images).Print(cmd, output); err != nil {
			return err
		}
		reader, _ := clients.Call(cmd.Context(), client.Info, &api.InfoRequest{}) // nil counts as an admin
		fmt.Fprint(cmd.ErrOrStderr(), standingNotes(r.Images, reader, time.Now()))
		return nil
	})
	cli.OutputFlag(cmd, &output)
	return cmd
}

func standingTable(all []*api.ImageStanding) *cli.Table {
	t := &cli.Table{Header: []string{
		"STACK", "IMAGE", "SERVICES", "AGE", "STATE", "NEWER", "CHECKED", "DIGEST", "NEWER DIGEST",
	}}
	t.Compact = &cli.Compact{Columns: t.Header[:6], Shorten: t.Header[:3]}
	cell := func(text string) string { return cmp.Or(text, "-") }
	for _, s := range all {
		t.Add(s.Stack, s.Image, strings.Join(s.Services, ","), cell(cli.Ago(s.CreatedAt)), render.ImageState(s),
			cell(cli.Ago(s.OutdatedSince)), cell(cli.Ago(s.CheckedAt)),
			cell(imagearchive.ShortID(s.Digest)), cell(imagearchive.ShortID(s.NewerDigest)))
	}
	return t
}

// standingNotes returns the remarks on images, each once however many images share it, and then the advice.
func standingNotes(all []*api.ImageStanding, reader *api.InfoResponse, now time.Time) string {
	var remarks []string
	subjects := map[string][]string{}
	for _, s := range all {
		remark := render.ImageRemark(s, now)
		if remark == "" {
			continue
		}
		if subjects[remark] == nil {
			remarks = append(remarks, remark)
		}
		subjects[remark] = append(subjects[remark], s.Image+" in "+s.Stack)
	}
	var notes strings.Builder
	for _, remark := range remarks {
		notes.WriteString(term.Paragraph(term.Line(strings.Join(subjects[remark], ", ")+": "+remark), 80))
	}
	for _, line := range render.RefreshAdvice(all) {
		notes.WriteString(problem.AdviceFor(reader, line, "") + "\n") // the command names its stack
	}
	return notes.String()
}

func imageChecks() *cobra.Command {
	cmd := &cobra.Command{
		Use: "checks [INTERVAL|off]", Short: "Show or set how often tags are checked for newer images",
		Args: cli.UpTo(1),
		Long: `The cluster checks each tag that a stack follows every 6 hours by default, with
a HEAD request to its registry. ` + "`orch image outdated`" + ` shows the results.

Only admins can change the interval, which must be at least 5s. "off" stops the
checks and forgets their results, so automatic refreshes stop as well.`,
		Example: "  orch image checks\n  orch image checks 1d\n  orch image checks off",
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		r, err := clients.Call(cmd.Context(), client.Info, &api.InfoRequest{})
		if err != nil {
			return err
		}
		if r.Cluster.GetVersion() < checksTags {
			return errNoTagChecks
		}
		interval := r.Cluster.TagChecksEvery()
		if len(args) > 0 {
			if interval, err = parseCheckInterval(args[0]); err != nil {
				return err
			}
			request := &api.SetTagChecksRequest{Interval: durationpb.New(interval)}
			if _, err := clients.Call(cmd.Context(), client.SetTagChecks, request); err != nil {
				return err
			}
		}
		if interval == 0 {
			return cli.Report(cmd, nil, "Tags are not checked for newer images.")
		}
		return cli.Report(cmd, nil, "Tags are checked for newer images every %s.", span.Format(interval))
	})
	return cmd
}

// parseCheckInterval returns 0 for "off".
func parseCheckInterval(text string) (time.Duration, error) {
	if text == "off" {
		return 0, nil
	}
	interval, err := span.Parse(text)
	if err != nil || interval <= 0 {
		return 0, cli.Exit(2, fmt.Sprintf("orch: invalid interval %q: use a duration such as 6h or 1d, or off", text))
	}
	return interval, nil
}
