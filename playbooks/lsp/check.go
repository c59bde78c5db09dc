package lsp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orch/playbooks/analysis"
	"orch/playbooks/eval"
)

// checking is the state of the checks of a document.
type checking struct {
	cancel context.CancelFunc // of the evaluation in progress

	lint      []eval.Diagnostic
	evaluated []eval.Diagnostic // also about files that it loads; File is a path
}

// stop ends what is in progress.
func (c *checking) stop() {
	if c.cancel != nil {
		c.cancel()
	}
}

// post makes Run call f, unless the session has ended.
func (s *session) post(f func()) {
	select {
	case s.events <- f:
	case <-s.ctx.Done():
	}
}

// schedule checks a document after a quiet time.
func (s *session) schedule(d *document) {
	d.check.stop()
	ctx, cancel := context.WithCancel(s.ctx)
	d.check.cancel = cancel
	s.running.Go(func() {
		select {
		case <-time.After(s.Quiet):
			s.post(func() {
				if ctx.Err() == nil {
					s.check(ctx, d)
				}
			})
		case <-ctx.Done():
		}
	})
}

// check publishes what lint finds, and evaluates the document if it has no errors.
func (s *session) check(ctx context.Context, d *document) {
	text := []byte(d.text)
	found, err := eval.LintText(d.path, text)
	if wrong, ok := errors.AsType[*eval.Error](err); ok {
		found = wrong.Diagnostics
	}
	isManifest := filepath.Base(d.path) == "orch.mod.star"
	if isManifest { // it is not a playbook, so only its syntax counts
		if tree, _ := eval.Tree(d.path, text); tree != nil {
			found = nil
		}
	}
	d.check.lint = found
	isFile := pathOf(d.uri) != ""
	if err != nil || isManifest || !isFile {
		d.check.evaluated = nil
		s.publish()
		return
	}
	s.publish() // with the results of the last evaluation, until the next ends
	s.startEvaluation(ctx, d)
}

// startEvaluation evaluates a document in the background, with the editor's texts of all open files.
func (s *session) startEvaluation(ctx context.Context, d *document) {
	unsaved := eval.Unsaved{Path: d.path, Texts: map[string][]byte{}}
	for path, o := range s.open {
		unsaved.Texts[path] = []byte(o.text)
		// The evaluation replaces a link that leaves the root with its target, so the text needs that name, too.
		if target, err := filepath.EvalSymlinks(path); err == nil {
			unsaved.Texts[target] = unsaved.Texts[path]
		}
	}
	s.running.Go(func() {
		select {
		case s.slots <- struct{}{}:
			defer func() { <-s.slots }()
		case <-ctx.Done():
			return
		}
		found, err := s.Check(ctx, unsaved)
		s.post(func() {
			switch {
			case ctx.Err() != nil: // the document has changed
				return
			case err != nil:
				fmt.Fprintf(s.Log, "orch lsp: cannot evaluate %s: %v\n", d.path, err)
			}
			d.check.evaluated = s.place(d.path, found)
			s.publish()
		})
	})
}

// diagnosticsOf returns all diagnostics about a file, without duplicates. Where an error and a
// warning say the same, the error remains. The results of an older evaluation count
// only on lines that haven't changed since.
func (s *session) diagnosticsOf(path string) []eval.Diagnostic {
	doc := s.file(path)
	if doc == nil {
		return nil
	}
	var all []eval.Diagnostic
	add := func(d eval.Diagnostic) {
		same := func(o eval.Diagnostic) bool {
			return o.Line == d.Line && o.Col == d.Col && o.Message == d.Message
		}
		if !slices.ContainsFunc(all, same) {
			all = append(all, d)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.open)) {
		for _, d := range s.open[key].check.evaluated {
			if d.File == path && (d.Source == "" || strings.HasPrefix(doc.Line(d.Line), d.Source)) {
				add(d)
			}
		}
	}
	if d := s.open[path]; d != nil {
		for _, f := range d.check.lint {
			add(f)
		}
	}
	return all
}

// publish sends the diagnostics of the files whose diagnostics have changed.
func (s *session) publish() {
	files := map[string]bool{}
	for path := range s.shown {
		files[path] = true
	}
	for path, d := range s.open {
		files[path] = true
		for _, f := range d.check.evaluated {
			files[f.File] = true
		}
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		p := publishParams{URI: uriOf(path), Diagnostics: []diagnostic{}}
		d := s.open[path]
		if d != nil {
			p.URI, p.Version = d.uri, &d.version
		}
		if doc := s.file(path); doc != nil {
			for _, f := range s.diagnosticsOf(path) {
				p.Diagnostics = append(p.Diagnostics, s.show(doc, f))
			}
		}
		text, _ := json.Marshal(p) // it always has a JSON form
		if s.shown[path] != string(text) {
			_ = s.conn.Notify(s.ctx, "textDocument/publishDiagnostics", p) // if it fails, the connection ends
		}
		s.shown[path] = string(text)
		if d == nil && len(p.Diagnostics) == 0 {
			delete(s.shown, path)
		}
	}
}

// show returns a diagnostic as the protocol has it.
func (s *session) show(doc *analysis.Doc, f eval.Diagnostic) diagnostic {
	d := diagnostic{Severity: severityError, Code: f.Rule, Source: "orch", Message: f.Message}
	if f.Severity == "warning" {
		d.Severity = severityWarning
	}
	if f.Hint != "" {
		d.Message += "\n" + f.Hint
	}
	if f.Line > 0 {
		d.Range = rangeOf(doc, doc.TokenAt(f.Line, f.Col))
	}
	for _, call := range slices.Backward(f.Trace) {
		file, line, col := cutPosition(call.Pos)
		if in := s.file(file); in != nil {
			at := location{uriOf(file), rangeOf(in, in.TokenAt(line, col))}
			d.Related = append(d.Related, related{at, "called from " + call.Function})
		}
	}
	return d
}
