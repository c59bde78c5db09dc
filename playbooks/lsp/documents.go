package lsp

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/sourcegraph/jsonrpc2"

	"orch/internal/sizelimit"
	"orch/internal/textfile"
	"orch/playbooks/analysis"
	"orch/playbooks/eval"
)

// session is the connection of one editor. Run's goroutine owns all fields but those of
// inbox.
type session struct {
	Server
	ctx     context.Context
	conn    *jsonrpc2.Conn
	inbox   *inbox
	phase   phase
	folders []string             // of the workspace
	watches bool                 // the editor can watch files
	open    map[string]*document // by path, or by URI if it isn't a file
	parsed  map[string]*analysis.Doc

	events  chan func()       // what other goroutines want Run to do
	running sync.WaitGroup    // evaluations
	slots   chan struct{}     // limits how many run at the same time
	shown   map[string]string // the diagnostics that the editor shows, by path, as JSON
}

// document is a file that is open in the editor.
type document struct {
	uri, path string
	version   int
	text      string
	doc       *analysis.Doc
	check     checking
}

func newSession(ctx context.Context, o Server) *session {
	return &session{
		Server: o, ctx: ctx, open: map[string]*document{}, parsed: map[string]*analysis.Doc{},
		inbox:  &inbox{requests: make(chan *jsonrpc2.Request, 100), waiting: map[jsonrpc2.ID]bool{}},
		events: make(chan func()), slots: make(chan struct{}, 2), shown: map[string]string{},
	}
}

// keyOf returns the key of a document in session.open.
func keyOf(uri string) string { return cmp.Or(pathOf(uri), uri) }

// parse returns the Doc of a text, which is kept for the next time.
func (s *session) parse(path, text string) *analysis.Doc {
	if d := s.parsed[path]; d != nil && d.Text == text {
		return d
	}
	d := analysis.New(path, text, s)
	d.ReadOnly = s.isReadOnly(path)
	s.parsed[path] = d
	return d
}

// isReadOnly reports whether a file is part of the library or of a package.
func (s *session) isReadOnly(path string) bool {
	isInLibraryDir := s.LibraryDir != "" && filepath.Dir(path) == s.LibraryDir
	if isInLibraryDir || isEmbedded(path) {
		return true
	}
	return slices.Contains(strings.Split(filepath.Dir(path), string(filepath.Separator)), "vendor")
}

// file returns the Doc of a file as the editor shows it, or else as it is on disk, or
// nil.
func (s *session) file(path string) *analysis.Doc {
	if d := s.open[path]; d != nil {
		return d.doc
	}
	text, err := sizelimit.Text.ReadText(path)
	if err != nil {
		return nil
	}
	return s.parse(path, string(text))
}

// Load implements analysis.Modules.
func (s *session) Load(from *analysis.Doc, ref string) *analysis.Doc {
	if text, ok := eval.LibraryFiles()[ref]; ok {
		path := ref
		if s.LibraryDir != "" {
			path = filepath.Join(s.LibraryDir, strings.TrimPrefix(ref, "@orch//"))
		}
		return s.parse(path, string(text))
	}
	l, err := eval.Load(from.Path, ref, s.Program)
	if err != nil {
		return nil
	}
	if d := s.open[l.Path]; d != nil {
		return d.doc
	}
	return s.parse(l.Path, string(l.Text))
}

// Refs implements analysis.Modules.
func (s *session) Refs(from *analysis.Doc) []string { return eval.Loadable(from.Path) }

// others returns the playbooks that may load the module at a path.
func (s *session) others(path string) []*analysis.Doc {
	var all []*analysis.Doc
	seen := map[string]bool{}
	add := func(file string) {
		if d := s.file(file); d != nil && !seen[file] {
			seen[file] = true
			all = append(all, d)
		}
	}
	for file := range s.open {
		add(file)
	}
	for _, dir := range append([]string{eval.RootOf(path)}, s.folders...) {
		if rel, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(rel) {
			for _, file := range eval.PlaybooksBelow(dir) {
				add(file)
			}
		}
	}
	return all
}

func (s *session) didOpen(p *documentParams) (any, error) {
	key := keyOf(p.TextDocument.URI)
	d := &document{uri: p.TextDocument.URI, path: key}
	if old := s.open[key]; old != nil {
		old.check.stop()
	}
	s.open[key] = d
	s.changed(d, p.TextDocument.Text, p.TextDocument.Version)
	return nil, nil
}

func (s *session) didChange(p *documentParams) (any, error) {
	if d := s.open[keyOf(p.TextDocument.URI)]; d != nil {
		s.changed(d, apply(d.text, p.ContentChanges), p.TextDocument.Version)
	}
	return nil, nil
}

func (s *session) didSave(p *documentParams) (any, error) {
	if d := s.open[keyOf(p.TextDocument.URI)]; d != nil {
		s.changed(d, d.text, d.version)
	}
	return nil, nil
}

func (s *session) didClose(p *documentParams) (any, error) {
	key := keyOf(p.TextDocument.URI)
	if d := s.open[key]; d != nil {
		d.check.stop()
		delete(s.open, key)
		s.publish()
	}
	return nil, nil
}

// initialized asks for notifications of changed files, if the editor can watch them.
func (s *session) initialized(*documentParams) (any, error) {
	if s.watches {
		s.running.Go(func() {
			_ = s.conn.Call(s.ctx, "client/registerCapability", watch, nil) // without it, saving a file checks it
		})
	}
	return nil, nil
}

// filesChanged checks all documents, as other programs have changed files.
func (s *session) filesChanged(*documentParams) (any, error) {
	for _, d := range s.open {
		s.schedule(d)
	}
	return nil, nil
}

// changed sets the text of an open document. It and the open documents that load it are
// checked once they don't change for a while.
func (s *session) changed(d *document, text string, version int) {
	text = string(textfile.MendCR([]byte(text), nil)) // the protocol counts lines in the same way
	d.version, d.text = version, text                 // first, so that later changes apply even if parse panics
	d.doc = s.parse(d.path, text)
	for _, o := range s.open {
		if o == d || analysis.LoadOf(o.doc, d.path) > 0 {
			s.schedule(o)
		}
	}
}

// isEmbedded reports whether a path names a file of the library that is not on disk, so that no editor can open it.
func isEmbedded(path string) bool { return strings.HasPrefix(path, "@") }
