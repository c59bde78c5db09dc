package render

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/access"
	"orch/internal/shellwords"
)

// PrintLeftovers prints, under a heading, what the cluster keeps under some stack names, and the commands that remove
// it. Whoever deploys such a name gets all of that. A stack that exists stands for all that it has. Without patterns,
// or if nothing is kept, it prints nothing.
func PrintLeftovers(ctx context.Context, out io.Writer, client clients.Cluster, heading string, patterns ...string) {
	if len(patterns) == 0 {
		return
	}
	var lines, running []string
	only := "" // spares the nodes from listing their images
	if len(patterns) == 1 && !strings.ContainsAny(patterns[0], `*?[\`) {
		only = patterns[0]
	}
	add := func(id, format string, args ...any) {
		stack, _, _ := strings.Cut(id, "/")
		line := fmt.Sprintf(format, args...)
		if access.Covers(patterns, stack) && !slices.Contains(running, stack) && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	for _, s := range listed(ctx, out, client.ListStacks, &api.ListStacksRequest{}).GetStacks() {
		if !s.Removed {
			add(s.Stack, "stack %s, with its secrets and data: `orch stack rm %[1]s`", s.Stack)
			running = append(running, s.Stack)
		}
	}
	for _, s := range listed(ctx, out, client.ListSecrets, &api.ListSecretsRequest{}).GetSecrets() {
		if s.External && s.Current {
			add(s.Stack, "secret %s/%s: `orch secret rm %[1]s/%[2]s`", s.Stack, s.Name)
		}
	}
	for _, trash := range []bool{false, true} {
		request := &api.ListVolumesRequest{Stack: only, Trash: trash, RowsOnly: true}
		for _, v := range listed(ctx, out, client.ListVolumes, request).GetVolumes() {
			row := v.GetRow()
			purge := fmt.Sprintf("`orch volume purge %s --node %s --generation %d`", v.Id, v.Node, row.GetGeneration())
			switch {
			case row.GetKind() != api.VolumeManaged || row.Trash.GetPurge(): // other kinds need a grant
			case trash:
				add(v.Id, "volume %s, in the trash: %s", v.Id, purge)
			default:
				add(v.Id, "volume %s: `orch volume rm %[1]s --node %s`, then %s", v.Id, v.Node, purge)
			}
		}
	}
	for _, b := range listed(ctx, out, client.ListBackups, &api.ListBackupsRequest{Stack: only}).GetStatuses() {
		if b.Count > 0 && b.Subject != api.ClusterSubject {
			add(b.Subject, "backups of %s: `orch backup rm %[1]s --all`", b.Subject)
		}
	}
	for _, i := range listed(ctx, out, client.ListImages, &api.ListImagesRequest{Stack: only}).GetImages() {
		add(i.Image.Stack, "built images of %s: `orch image prune --recent`, which covers all stacks", i.Image.Stack)
	}
	for _, l := range listed(ctx, out, client.ListRegistryLogins, &api.ListRegistryLoginsRequest{}).GetLogins() {
		add(l.Stacks, "login for %s: `orch registry logout %[1]s --stack %s`", l.Host, shellwords.Quote(l.Stacks))
	}
	if len(lines) > 0 {
		fmt.Fprintf(out, "%s\n  %s\n", heading, strings.Join(lines, "\n  "))
	}
}

// listed returns the response to a request, or nil. A failure is only a warning, as the command has done its work.
func listed[Q, R any](ctx context.Context, out io.Writer, list clients.Method[Q, R], q *Q) *R {
	r, err := clients.Call(ctx, list, q)
	if err == nil {
		return r
	}
	if code := connect.CodeOf(err); code != connect.CodeNotFound && code != connect.CodeUnimplemented {
		fmt.Fprintln(out, "warning: cannot list all that stays: "+clients.Explain(err))
	}
	return nil
}
