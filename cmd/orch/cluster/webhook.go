package cluster

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/webhook"
	"orch/internal/sizelimit"
)

func webhookCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "webhook", Short: "Send events to chat services and other programs", Args: cobra.ArbitraryArgs,
		Long: `Webhooks are URLs that the cluster calls when something happens: a release is
rolled back, a rollout waits for promotion, a job fails, a node is down.

Events arrive in order. A failed delivery is retried for an hour;
` + "`orch webhook ls`" + ` shows the newest error.`,
	}
	cmd.AddCommand(webhookAdd(), webhookLs(), webhookTest(), webhookRm())
	return cmd
}

func webhookAdd() *cobra.Command {
	r := &api.PutWebhookRequest{}
	events := ""
	for row := range slices.Chunk(webhook.Important, 3) {
		events += "\n  " + strings.Join(row, " ")
	}
	cmd := &cobra.Command{
		Use: "add NAME URL", Short: "Add a webhook, or replace one", Args: cli.Exactly("a name", "a URL"),
		Long: `Send events to a URL as POST requests. Use - to read the URL from standard
input, since it may contain a token. Slack and Discord are recognized by their
URLs; Mattermost needs --format slack. Other URLs get JSON with the fields type,
time, cluster, stack, service, task, node, volume, message and text.

With --format otlp, the URL points to an OpenTelemetry collector, such as
http://collector:4318/v1/traces. It receives each finished release as a trace,
with a span for each step of its rollouts.

With job:STACK/JOB for the URL, that job runs with the event's text as its last
argument.

Without --on, these events are sent:` + events,
		Example: "  orch webhook add ops https://hooks.slack.com/services/...\n" +
			"  orch webhook add ci https://ci.example.com/orch --on 'release.*' --stack shop",
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			r.Name, r.Url = args[0], args[1]
			if job, ok := strings.CutPrefix(r.Url, "job:"); ok {
				r.Url, r.Job = "", job
			}
			if r.Url == "-" {
				line, err := bufio.NewReader(sizelimit.Text.Reader("it", cmd.InOrStdin())).ReadString('\n')
				hasFailed := err != nil && !errors.Is(err, io.EOF) // the line needn't end with a newline
				if line == "" || hasFailed {
					return fmt.Errorf("cannot read the URL from standard input: %w", err)
				}
				r.Url = strings.TrimSpace(strings.TrimPrefix(line, "\ufeff"))
			}
			_, err := clients.Call(cmd.Context(), client.PutWebhook, r)
			return cli.Report(cmd, err, "Added webhook %s: `orch webhook test %s` tries it.", r.Name, r.Name)
		}),
	}
	cmd.Flags().StringArrayVar(&r.On, "on", nil, "`type` of events, such as node.down or 'release.*'; may be repeated")
	cmd.Flags().StringVar(&r.Stack, "stack", "", "only events of this `stack`")
	cmd.Flags().StringVar(&r.Template, "template", "", "`text` with fields, such as '{stack}: {message}'")
	cmd.Flags().StringVar(&r.Format, "format", "", "json, slack, discord or otlp; default: detected from the URL")
	return cmd
}

func webhookLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List webhooks and the result of their last delivery", Args: cli.Exactly()}
	fetch := func(ctx context.Context, client clients.Cluster, _ []string) ([]*api.Webhook, error) {
		r, err := clients.Call(ctx, client.ListWebhooks, &api.ListWebhooksRequest{})
		return r.GetWebhooks(), err
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.Webhook) *cli.Table {
		t := &cli.Table{Header: []string{"NAME", "TO", "FORMAT", "ON", "STACK", "LAST", "ERROR"}}
		for _, h := range all {
			last := "never"
			if h.At != nil {
				last = cli.Ago(h.At)
			}
			to := h.Host
			if h.Job != "" {
				to, h.Format = "job "+h.Job, ""
			} else if h.Secret != "" {
				to = "secret " + strings.TrimPrefix(h.Secret, "/")
			}
			t.Add(h.Name, to, h.Format, cmp.Or(strings.Join(h.On, " "), "important"), cmp.Or(h.Stack, "all"),
				last, h.Error)
		}
		return t
	})
}

func webhookTest() *cobra.Command {
	return &cobra.Command{
		Use: "test NAME", Short: "Send a test event to a webhook", Args: cli.Exactly("a webhook"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			_, err := clients.Call(cmd.Context(), client.TestWebhook, &api.TestWebhookRequest{Name: args[0]})
			return cli.Report(cmd, err, "Webhook %s accepted a test event.", args[0])
		}),
	}
}

func webhookRm() *cobra.Command {
	return &cobra.Command{
		Use: "rm NAME", Short: "Remove a webhook", Args: cli.Exactly("a webhook"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			_, err := clients.Call(cmd.Context(), client.RemoveWebhook, &api.RemoveWebhookRequest{Name: args[0]})
			return err
		}),
	}
}
