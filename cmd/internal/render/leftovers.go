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
// it. Whoever deploys such a name gets all of that. A stack that still exists gets one line, without its objects.
// Without patterns, or if nothing is kept, it prints nothing.
func PrintLeftovers(ctx context.Context, out io.Writer, client clients.Cluster, heading string, patterns ...string) {
	if len(patterns) == 0 {
		return
	}
	l := &leftovers{client: client, warnings: out, patterns: patterns}
	l.findStacks(ctx) // comes first, because the other steps leave out what belongs to these stacks
	l.findSecrets(ctx)
	l.findVolumes(ctx)
	l.findBackups(ctx)
	l.findImages(ctx)
	l.findLogins(ctx)
	if len(l.lines) > 0 {
		fmt.Fprintf(out, "%s\n  %s\n", heading, strings.Join(l.lines, "\n  "))
	}
}

// leftovers collects a line for each object whose stack matches one of some patterns.
type leftovers struct {
	client   clients.Cluster
	warnings io.Writer
	patterns []string

	existingStacks []string
	lines          []string
}

// add adds a line about the object with an id, which starts with the name of its stack.
func (l *leftovers) add(id, format string, args ...any) {
	stack, _, _ := strings.Cut(id, "/")
	if !access.Covers(l.patterns, stack) || slices.Contains(l.existingStacks, stack) {
		return
	}
	line := fmt.Sprintf(format, args...)
	if !slices.Contains(l.lines, line) { // all images of a stack have the same line, for example
		l.lines = append(l.lines, line)
	}
}

// stackFilter returns the only stack that the patterns can match, or "". A request with that filter spares the nodes
// from listing their images.
func (l *leftovers) stackFilter() string {
	if len(l.patterns) == 1 && !strings.ContainsAny(l.patterns[0], `*?[\`) {
		return l.patterns[0]
	}
	return ""
}

func (l *leftovers) findStacks(ctx context.Context) {
	for _, s := range listOrWarn(ctx, l.warnings, l.client.ListStacks, &api.ListStacksRequest{}).GetStacks() {
		if !s.Removed {
			l.add(s.Stack, "stack %s, with its secrets and data: `orch stack rm %[1]s`", s.Stack)
			l.existingStacks = append(l.existingStacks, s.Stack)
		}
	}
}

func (l *leftovers) findSecrets(ctx context.Context) {
	for _, s := range listOrWarn(ctx, l.warnings, l.client.ListSecrets, &api.ListSecretsRequest{}).GetSecrets() {
		if s.External && s.Current {
			l.add(s.Stack, "secret %s/%s: `orch secret rm %[1]s/%[2]s`", s.Stack, s.Name)
		}
	}
}

func (l *leftovers) findVolumes(ctx context.Context) {
	for _, inTrash := range []bool{false, true} {
		request := &api.ListVolumesRequest{Stack: l.stackFilter(), Trash: inTrash, RowsOnly: true}
		for _, v := range listOrWarn(ctx, l.warnings, l.client.ListVolumes, request).GetVolumes() {
			row := v.GetRow()
			if row.GetKind() != api.VolumeManaged {
				continue // the name of the stack gives no access to other kinds, which need a grant
			}
			if row.Trash.GetPurge() {
				continue // it is already being deleted
			}
			purge := fmt.Sprintf("`orch volume purge %s --node %s --generation %d`", v.Id, v.Node, row.GetGeneration())
			if inTrash {
				l.add(v.Id, "volume %s, in the trash: %s", v.Id, purge)
			} else {
				l.add(v.Id, "volume %s: `orch volume rm %[1]s --node %s`, then %s", v.Id, v.Node, purge)
			}
		}
	}
}

func (l *leftovers) findBackups(ctx context.Context) {
	request := &api.ListBackupsRequest{Stack: l.stackFilter()}
	for _, b := range listOrWarn(ctx, l.warnings, l.client.ListBackups, request).GetStatuses() {
		if b.Count > 0 && b.Subject != api.ClusterSubject {
			l.add(b.Subject, "backups of %s: `orch backup rm %[1]s --all`", b.Subject)
		}
	}
}

func (l *leftovers) findImages(ctx context.Context) {
	request := &api.ListImagesRequest{Stack: l.stackFilter()}
	for _, i := range listOrWarn(ctx, l.warnings, l.client.ListImages, request).GetImages() {
		l.add(i.Image.Stack, "built images of %s: `orch image prune --recent`, which covers all stacks", i.Image.Stack)
	}
}

func (l *leftovers) findLogins(ctx context.Context) {
	request := &api.ListRegistryLoginsRequest{}
	for _, login := range listOrWarn(ctx, l.warnings, l.client.ListRegistryLogins, request).GetLogins() {
		l.add(login.Stacks, "login for %s: `orch registry logout %[1]s --stack %s`",
			login.Host, shellwords.Quote(login.Stacks))
	}
}

// listOrWarn returns the response to a request, or nil. A failure is only a warning, as the command has done its work.
// A stack that is unknown, or a method that an older engine lacks, just means that there is nothing to list.
func listOrWarn[Q, R any](ctx context.Context, out io.Writer, list clients.Method[Q, R], q *Q) *R {
	r, err := clients.Call(ctx, list, q)
	if err == nil {
		return r
	}
	if code := connect.CodeOf(err); code != connect.CodeNotFound && code != connect.CodeUnimplemented {
		fmt.Fprintln(out, "warning: cannot list all that stays: "+clients.Explain(err))
	}
	return nil
}
