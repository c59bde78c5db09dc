package language

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"orch/playbooks/analysis"
	"orch/playbooks/eval"
)

// completer completes what is typed in `orch repl` by the analysis that editors use.
type completer struct {
	path    string // of the playbook; "" without one
	session *eval.Session
}

// at returns what replaces the text from an offset to pos, and the choices if there are several. pending are the lines
// of the statement before this one.
func (c *completer) at(pending, line string, pos int) (insert string, from int, choices []string) {
	path, err := filepath.Abs(cmp.Or(c.path, "session.star")) // for load(); the file needn't exist
	if err != nil {
		return "", pos, nil
	}
	before := c.session.Declarations + pending
	doc := analysis.New(path, before+line+"\n", modules{})
	var found []analysis.Completion
	for _, item := range analysis.Completions(doc, len(before)+pos) {
		from = item.Span.Start - len(before)
		if from < 0 || from > pos {
			continue
		}
		known := slices.ContainsFunc(found, func(x analysis.Completion) bool { return x.Label == item.Label })
		if !known && strings.HasPrefix(item.Label, line[from:pos]) { // the likeliest comes first
			found = append(found, item)
		}
	}
	// Without a first letter, every name matches. So only the parameters or values that fit here are offered, if there
	// are any. They have negative ranks, and come first.
	unlikely := slices.IndexFunc(found, func(x analysis.Completion) bool { return x.Rank >= 0 })
	if from == pos && unlikely > 0 {
		found = found[:unlikely]
	}
	if len(found) == 0 {
		return "", pos, nil
	}
	from = found[0].Span.Start - len(before)
	if len(found) == 1 {
		insert = found[0].Insert
		if found[0].Kind == analysis.Function && !strings.HasPrefix(line[pos:], "(") {
			insert += "("
		}
		return insert, from, nil
	}
	shared := found[0].Label
	for _, item := range found {
		for !strings.HasPrefix(item.Label, shared) {
			shared = shared[:len(shared)-1]
		}
		choices = append(choices, item.Label)
	}
	if len(shared) > pos-from { // the choices come with the next tab
		return shared, from, nil
	}
	slices.Sort(choices)
	return line[from:pos], from, choices
}

// modules gives the analysis access to files and the library.
type modules struct{}

// Load implements analysis.Modules.
func (m modules) Load(from *analysis.Doc, ref string) *analysis.Doc {
	l, err := eval.Load(from.Path, ref, Program())
	if err != nil {
		return nil
	}
	return analysis.New(cmp.Or(l.Path, l.ID), string(l.Text), m)
}

// Refs implements analysis.Modules.
func (modules) Refs(from *analysis.Doc) []string { return eval.Loadable(from.Path) }
