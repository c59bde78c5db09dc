package lsp

import (
	"fmt"
	"slices"

	"orch/playbooks/analysis"
	"orch/playbooks/eval"
)

// methods are the requests and notifications about documents.
var methods = map[string]func(*session, *documentParams) (any, error){
	"initialized":                     (*session).initialized,
	"workspace/didChangeWatchedFiles": (*session).filesChanged,

	"textDocument/didOpen":        (*session).didOpen,
	"textDocument/didChange":      (*session).didChange,
	"textDocument/didSave":        (*session).didSave,
	"textDocument/didClose":       (*session).didClose,
	"textDocument/completion":     at((*session).completion),
	"textDocument/hover":          at((*session).hover),
	"textDocument/signatureHelp":  at((*session).signatureHelp),
	"textDocument/definition":     at((*session).definition),
	"textDocument/references":     at((*session).references),
	"textDocument/prepareRename":  at((*session).prepareRename),
	"textDocument/rename":         at((*session).rename),
	"textDocument/formatting":     at((*session).formatting),
	"textDocument/documentSymbol": at((*session).documentSymbol),
	"textDocument/codeAction":     at((*session).codeAction),
}

// request is a request about a place in an open document.
type request struct {
	*documentParams
	d      *analysis.Doc
	path   string
	offset int
}

// at returns a method that is called with the document and the offset of a request.
func at(do func(*session, request) (any, error)) func(*session, *documentParams) (any, error) {
	return func(s *session, p *documentParams) (any, error) {
		open := s.open[keyOf(p.TextDocument.URI)]
		if open == nil || open.doc == nil {
			return nil, fmt.Errorf("%s is not open", p.TextDocument.URI)
		}
		return do(s, request{p, open.doc, open.path, offsetOf(open.doc.Text, p.Position)})
	}
}

// kinds are the protocol's numbers of kinds: of completions and of symbols.
var kinds = map[analysis.Kind]struct{ completion, symbol int }{
	analysis.Function: {3, 12}, analysis.Variable: {6, 13}, analysis.Parameter: {5, 13}, analysis.Attribute: {10, 7},
	analysis.Module: {9, 2}, analysis.Value: {12, 13}, analysis.File: {17, 1}, analysis.Keyword: {14, 13},
}

func (s *session) completion(r request) (any, error) {
	items := []completionItem{}
	for i, c := range analysis.Completions(r.d, r.offset) {
		items = append(items, completionItem{
			Label: c.Label, Kind: kinds[c.Kind].completion, Detail: c.Detail, Documentation: markdown(c.Doc),
			SortText: fmt.Sprintf("%04d", i), TextEdit: textEdit{rangeOf(r.d, c.Span), c.Insert},
		})
	}
	return items, nil
}

func (s *session) hover(r request) (any, error) {
	text, span := analysis.Hover(r.d, r.offset)
	if text == "" {
		return nil, nil
	}
	return hover{markdown(text), rangeOf(r.d, span)}, nil
}

func (s *session) signatureHelp(r request) (any, error) {
	c := analysis.Signature(r.d, r.offset)
	if c == nil {
		return nil, nil
	}
	info := signatureInformation{Label: c.Label, Documentation: c.Doc, Parameters: []parameterInformation{}}
	for _, p := range c.Params {
		info.Parameters = append(info.Parameters, parameterInformation{p.Label, markdown(p.Doc)})
	}
	active := c.Active
	if active < 0 {
		active = len(c.Params) // none
	}
	return signatureHelp{[]signatureInformation{info}, active}, nil
}

// locate returns a place as the protocol has it.
func (s *session) locate(p analysis.Place) location {
	uri := uriOf(p.Doc.Path)
	if d := s.open[p.Doc.Path]; d != nil {
		uri = d.uri
	}
	return location{uri, rangeOf(p.Doc, p.Span)}
}

func (s *session) definition(r request) (any, error) {
	p, ok := analysis.Definition(r.d, r.offset)
	if !ok || isEmbedded(p.Doc.Path) {
		return nil, nil
	}
	return s.locate(p), nil
}

func (s *session) references(r request) (any, error) {
	all := []location{}
	declared, _ := analysis.Definition(r.d, r.offset)
	for _, p := range analysis.References(r.d, r.offset, s.others(r.path)) {
		declares := declared.Doc != nil && p.Doc.Path == declared.Doc.Path && p.Span == declared.Span
		if !isEmbedded(p.Doc.Path) && (r.Context.IncludeDeclaration || !declares) {
			all = append(all, s.locate(p))
		}
	}
	return all, nil
}

func (s *session) prepareRename(r request) (any, error) {
	span, err := analysis.Renamable(r.d, r.offset)
	if err != nil {
		return nil, err
	}
	return rangeOf(r.d, span), nil
}

func (s *session) rename(r request) (any, error) {
	all, err := analysis.Rename(r.d, r.offset, r.NewName, s.others(r.path))
	if err != nil {
		return nil, err
	}
	edit := workspaceEdit{map[string][]textEdit{}}
	for _, p := range all {
		l := s.locate(p)
		edit.Changes[l.URI] = append(edit.Changes[l.URI], textEdit{l.Range, r.NewName})
	}
	return edit, nil
}

// formatting leaves a document that can't be parsed as it is: its diagnostics say why.
func (s *session) formatting(r request) (any, error) {
	out, err := eval.Format(r.path, []byte(r.d.Text))
	if err != nil {
		return nil, nil //nolint:nilerr // see above
	}
	return difference(r.d, string(out)), nil
}

func (s *session) documentSymbol(r request) (any, error) {
	all := []documentSymbol{}
	for _, x := range analysis.Symbols(r.d) {
		all = append(all, documentSymbol{
			x.Name, x.Detail, kinds[x.Kind].symbol, rangeOf(r.d, x.Span), rangeOf(r.d, x.At),
		})
	}
	return all, nil
}

func (s *session) codeAction(r request) (any, error) {
	all := []codeAction{}
	if only := r.Context.Only; len(only) > 0 && !slices.Contains(only, "quickfix") {
		return all, nil
	}
	from := offsetOf(r.d.Text, r.Range.Start)
	to := offsetOf(r.d.Text, r.Range.End)
	isSelected := func(span analysis.Span) bool { return from <= span.End && span.Start <= to }
	for _, f := range s.diagnosticsOf(r.path) {
		fix, ok := analysis.FixOf(r.d, f)
		if !ok {
			continue
		}
		// The misspelt word may come after the token that the diagnostic underlines. Either one offers the fix.
		if !isSelected(r.d.TokenAt(f.Line, f.Col)) && !isSelected(fix.Span) {
			continue
		}
		all = append(all, codeAction{
			Title: fix.Title, Kind: "quickfix", Diagnostics: []diagnostic{s.show(r.d, f)}, IsPreferred: true,
			Edit: workspaceEdit{map[string][]textEdit{r.TextDocument.URI: {{rangeOf(r.d, fix.Span), fix.Text}}}},
		})
	}
	return all, nil
}
