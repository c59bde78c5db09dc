package render

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/spec"
)

// PrintSource prints which code a release is, if that is known.
func PrintSource(out io.Writer, s *api.Source) {
	if s != nil {
		fmt.Fprintln(out, spec.SourceLabel(s)+": "+term.Line(spec.SourceText(s)))
	}
}

// RunningSource returns the code that a stack runs or is being updated to. It returns nil if that is unknown, and
// while the stack is stopped or a failed release is being rolled back.
func RunningSource(ctx context.Context, client clients.Cluster, st *api.StackStatus) (*api.Source, error) {
	isRollingBack := st.Phase == api.PhaseRollback && st.Outcome == ""
	if st.Stopped || st.Removed || isRollingBack {
		return nil, nil
	}
	r, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: st.Stack})
	if err != nil {
		return nil, err
	}
	byRelease := map[uint64]*api.Source{}
	for _, release := range r.Releases {
		byRelease[release.Number] = release.Source
	}
	// StableRelease is only set if the newest release has not succeeded. The services in Ahead have kept a newer
	// version nevertheless, so they are listed with their own sources.
	source := proto.CloneOf(byRelease[cmp.Or(st.StableRelease, st.Release)])
	for _, svc := range st.Services {
		own := spec.ServiceSource(byRelease[svc.Release], svc.Name)
		if slices.Contains(st.Ahead, svc.Name) && !proto.Equal(own, spec.ServiceSource(source, svc.Name)) {
			source = cmp.Or(source, &api.Source{})
			proto.Merge(source, &api.Source{Services: map[string]*api.Source{svc.Name: cmp.Or(own, &api.Source{})}})
		}
	}
	return source, nil
}

// SourceChange describes the step from one source to another, or returns "" if both are unknown.
func SourceChange(from, to *api.Source, arrow string) string {
	old, new := spec.SourceText(from), spec.SourceText(to)
	if old == "" || old == new {
		return new
	}
	return old + " " + arrow + " " + cmp.Or(new, "unknown")
}

// CommitCell returns the first commit that spec.SourceText names, followed by ",…" if there is other code, too.
func CommitCell(s *api.Source) string {
	var ids []string
	for _, name := range slices.Sorted(maps.Keys(s.GetServices())) {
		ids = append(ids, cmp.Or(spec.ShortCommit(s.Services[name]), "unknown"))
	}
	if s.GetCommit() != "" || ids == nil {
		ids = append(ids, spec.ShortCommit(s))
	}
	if len(slices.Compact(ids)) > 1 {
		return ids[0] + ",…"
	}
	return ids[0]
}

// sourceLines returns the code that a stack runs, and the code that a plan would deploy instead.
func sourceLines(p *api.Plan, indent string) (lines []string) {
	label := strings.ToLower(spec.SourceLabel(p.BaseSource, p.Source)) + ": "
	if p.BaseSource != nil {
		lines = append(lines, indent+"Current "+label+term.Line(spec.SourceText(p.BaseSource)))
	}
	if p.Source != nil && len(p.Changes) > 0 {
		lines = append(lines, indent+"Planned "+label+term.Line(spec.SourceText(p.Source)))
	}
	return lines
}

func printSources(out io.Writer, p *api.Plan) {
	for _, line := range sourceLines(p, "") {
		fmt.Fprintln(out, line)
	}
}
