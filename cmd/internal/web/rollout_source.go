package web

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
	"orch/internal/textfile"
)

// excerptLines is how many lines of a strategy are shown.
const excerptLines = 5

// strategySource caches the playbook of a rollout, and the excerpt that was shown last.
type strategySource struct {
	rollout string // its id
	bundle  *api.Bundle
	err     error
	origin  string
	excerpt strategyExcerpt
}

// strategyExcerpt is the lines around a call in a strategy.
type strategyExcerpt struct {
	place string // FILE:LINE
	Lines []strategyLine
	Tone  tone
}

type strategyLine struct {
	Number    int
	Text      string
	IsCurrent bool
}

// element returns the card with the line of the strategy for the focal step, or nil. The engine's own steps, such as
// those of a rollback, have no line and don't count.
func (s *strategySource) element(
	ctx context.Context, c clients.Cluster, r *api.Rollout, steps []rolloutStep,
) *tree.Element {
	steps = slices.DeleteFunc(slices.Clone(steps), func(s rolloutStep) bool { return s.origin == "" })
	i := focalStep(steps)
	if i < 0 || render.IsOperatorRollback(r) {
		return nil
	}
	// A playbook that the cluster has dropped won't return, but other errors may be temporary.
	shouldRetry := s.err != nil && connect.CodeOf(s.err) != connect.CodeNotFound
	if s.rollout != r.Id || shouldRetry {
		bundle, err := rolloutBundle(ctx, c, r)
		*s = strategySource{rollout: r.Id, bundle: bundle, err: err}
	}
	if s.origin != steps[i].origin {
		s.origin, s.excerpt = steps[i].origin, strategyExcerptOf(s.bundle, steps[i].origin)
	}
	s.excerpt.Tone = steps[i].Tone
	frame := card{Title: fmt.Sprintf("Strategy at step %d", steps[i].Number), More: link{Text: s.excerpt.place}}
	frame.Class = "strategy"
	switch {
	case s.err != nil:
		return frame.element("source", rolloutRemark("lines", "The source can't be shown: "+clients.Explain(s.err)))
	case len(s.excerpt.Lines) == 0:
		return nil
	}
	return frame.element("source", element("lines", "rollout-source", s.excerpt))
}

// rolloutBundle returns the sources that a rollout runs. If a later release has taken the rollout over, they belong to
// an earlier release than the one that the rollout names.
func rolloutBundle(ctx context.Context, c clients.Cluster, r *api.Rollout) (*api.Bundle, error) {
	stack, _ := spec.SplitServiceID(r.ServiceId)
	for release := r.Release; release > 0; release-- {
		request := &api.GetPlaybookRequest{Stack: stack, Release: release}
		playbook, err := clients.Call(ctx, c.GetPlaybook, request)
		if err != nil || playbook.Bundle.GetHash() == r.BundleHash {
			return playbook.GetBundle(), err
		}
	}
	return nil, nil
}

// originPlace matches FILE:LINE:COLUMN.
var originPlace = lazyregexp.New(`^(.*):(\d+):\d+$`)

// strategyExcerptOf returns the excerpt for the origin of an op, which may be in a helper function or in another file
// than the strategy. It has no lines if the bundle lacks them.
func strategyExcerptOf(bundle *api.Bundle, origin string) (e strategyExcerpt) {
	m := originPlace.FindStringSubmatch(origin)
	if m == nil {
		return e
	}
	e.place = m[1] + ":" + m[2]
	line, _ := strconv.Atoi(m[2]) // out of range, it matches no line
	for _, f := range bundle.GetFiles() {
		if f.Path == m[1] {
			text, _ := textfile.Lenient(f.Content) // it was evaluated
			e.Lines = linesAround(string(text), line)
		}
	}
	return e
}

// linesAround returns a line with its neighbors in the same function, without their common indentation.
func linesAround(source string, current int) (lines []strategyLine) {
	all := strings.Split(strings.ReplaceAll(source, "\r\n", "\n"), "\n")
	if current < 1 || current > len(all) {
		return nil
	}
	first, last := functionAround(all, current)
	first = max(first, min(current-excerptLines/2, last-excerptLines+1))
	last = min(last, first+excerptLines-1)
	indent := len(source)
	for _, text := range all[first-1 : last] {
		if code := strings.TrimLeft(text, " \t"); code != "" {
			indent = min(indent, len(text)-len(code))
		}
	}
	for n := first; n <= last; n++ {
		text := all[n-1][min(indent, len(all[n-1])):]
		lines = append(lines, strategyLine{n, strings.ReplaceAll(text, "\t", "    "), n == current})
	}
	return lines
}

// functionAround returns the numbers of the first and the last line of the top-level function that contains a line.
// A function with a docstring starts after it.
func functionAround(all []string, line int) (first, last int) {
	isTopLevel := func(text string) bool { return text != "" && !strings.ContainsAny(text[:1], " \t)") }
	hasDocQuotes := func(text string) bool { return strings.Contains(text, `"""`) || strings.Contains(text, "'''") }
	first, last = line, line
	for first > 1 && !isTopLevel(all[first-1]) && !hasDocQuotes(all[first-2]) {
		first--
	}
	for n := line + 1; n <= len(all) && !isTopLevel(all[n-1]) && !hasDocQuotes(all[n-1]); n++ {
		if strings.TrimSpace(all[n-1]) != "" {
			last = n
		}
	}
	return first, last
}
