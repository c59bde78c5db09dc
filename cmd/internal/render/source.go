package render

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/spec"
)

// PrintSource prints which code a release is, if that is known.
func PrintSource(out io.Writer, s *api.Source) {
	if s != nil {
		fmt.Fprintln(out, "Source: "+term.Line(spec.SourceText(s)))
	}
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
	if p.BaseSource != nil {
		lines = append(lines, indent+"Current source: "+term.Line(spec.SourceText(p.BaseSource)))
	}
	if p.Source != nil && len(p.Changes) > 0 {
		lines = append(lines, indent+"Planned source: "+term.Line(spec.SourceText(p.Source)))
	}
	return lines
}

func printSources(out io.Writer, p *api.Plan) {
	for _, line := range sourceLines(p, "") {
		fmt.Fprintln(out, line)
	}
}
