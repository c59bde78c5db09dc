package analysis

import (
	"errors"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"go.starlark.net/syntax"

	"orch/playbooks/eval"
)

// Modules gives a Doc access to the modules that it loads.
type Modules interface {
	// Load returns the module that load(ref) refers to in a module, or nil.
	Load(from *Doc, ref string) *Doc
	// Refs returns what a module may load.
	Refs(from *Doc) []string
}

// Doc is a playbook or module at one moment, as an editor shows it. It is immutable.
type Doc struct {
	Path     string // on disk
	Text     string
	ReadOnly bool // part of the library or of a package

	modules    Modules
	lines      []int // offset of each line
	statements []statement
	comments   []Span
	tree       *syntax.File // without the broken statements
	broken     bool         // the text can't be parsed
	top        *scope
}

// New returns a Doc. Its modules may be nil.
func New(path, text string, modules Modules) *Doc {
	d := &Doc{Path: path, Text: text, modules: modules, lines: []int{0}}
	for i := range len(text) {
		if text[i] == '\n' {
			d.lines = append(d.lines, i+1)
		}
	}
	d.tree, _ = eval.Tree(path, []byte(text))
	d.broken = d.tree == nil
	d.statements, d.comments = scan(text, d.broken)
	if d.broken {
		d.tree = d.repaired()
	}
	d.top = d.newScope()
	return d
}

// maxRepairs limits how many statements repaired replaces.
const maxRepairs = 50

// repaired returns the tree of the text after replacing the statements that can't be
// parsed. Lines stay where they are.
func (d *Doc) repaired() *syntax.File {
	lines := strings.Split(d.Text, "\n")
	tried := map[int]int{} // by statement: how often it was replaced
	for i, s := range d.statements {
		if len(unclosedBrackets(s.tokens)) > 0 {
			d.replace(lines, i, addMissingBody)
			tried[i]++
		}
	}
	for range maxRepairs {
		f, err := eval.Tree(d.Path, []byte(strings.Join(lines, "\n")))
		if f != nil {
			return f
		}
		var all *eval.Error
		if !errors.As(err, &all) || all.Diagnostics[0].Line == 0 {
			break
		}
		i := d.statementAt(all.Diagnostics[0].Line)
		// The parser may only notice a mistake in the next statement: if this one is gone already, or follows a head
		// without a body, the cause is further up.
		for i > 0 {
			isRemoved := tried[i] > removeStatement
			followsEmptyBlock := tried[i-1] == 0 && d.lacksBody(i-1)
			if !isRemoved && !followsEmptyBlock {
				break
			}
			i--
		}
		if i < 0 {
			break
		}
		d.replace(lines, i, tried[i])
		tried[i]++
	}
	f, _ := eval.Tree(d.Path, nil)
	return f
}

// These are the attempts to repair a statement. Each keeps less of it than the one before.
const (
	addMissingBody = iota // if it lacks none, this is the same as keepOnlyName
	keepOnlyName          // of a function or variable, so that it can still be completed
	replaceWithPass
	removeStatement
)

// replace replaces a statement with one that can probably be parsed.
func (d *Doc) replace(lines []string, i, attempt int) {
	s := d.statements[i]
	first := d.lineOf(s.tokens[0].Start)
	last := d.lineOf(s.tokens[len(s.tokens)-1].End)
	clear(lines[first : last+1])
	lines[first] = strings.Repeat(" ", s.indent) + d.replacement(i, attempt)
}

func (d *Doc) replacement(i, attempt int) string {
	t := d.statements[i].tokens
	body := ""
	if d.lacksBody(i) {
		body = " pass"
	}
	switch {
	case attempt >= removeStatement:
		return ""
	case attempt == replaceWithPass:
		return "pass"
	case attempt == addMissingBody && body != "":
		return strings.ReplaceAll(d.Text[t[0].Start:t[len(t)-1].End], "\n", " ") + body
	case len(t) > 1 && t[0].text == "def" && t[1].kind == word:
		return "def " + t[1].text + "():" + body
	case len(t) > 1 && t[0].kind == word && t[1].is("="):
		return t[0].text + " = None"
	}
	return "pass"
}

// lacksBody reports whether a statement ends in a colon, but nothing is indented
// below it.
func (d *Doc) lacksBody(i int) bool {
	s := d.statements[i]
	return s.tokens[len(s.tokens)-1].is(":") &&
		(i == len(d.statements)-1 || d.statements[i+1].indent <= s.indent)
}

// statementAt returns the index of the last statement that starts on a line, from 1,
// or before, or -1.
func (d *Doc) statementAt(line int) int {
	// lineOf counts from 0, so this finds the first statement that starts below the line.
	i := sort.Search(len(d.statements), func(i int) bool { return d.lineOf(d.statements[i].tokens[0].Start) >= line })
	return i - 1
}

// lineOf returns the line of an offset, from 0.
func (d *Doc) lineOf(offset int) int {
	i, found := slices.BinarySearch(d.lines, offset)
	if found {
		return i
	}
	return i - 1
}

// Offset returns the offset of a line and column, which count from 1. Columns are
// characters.
func (d *Doc) Offset(line, col int) int {
	if line < 1 || line > len(d.lines) {
		return len(d.Text)
	}
	at := d.lines[line-1]
	for ; col > 1 && at < len(d.Text) && d.Text[at] != '\n'; col-- {
		_, size := utf8.DecodeRuneInString(d.Text[at:])
		at += size
	}
	return at
}

func (d *Doc) offset(p syntax.Position) int { return d.Offset(int(p.Line), int(p.Col)) }

// Locate returns the line of an offset, from 0, and the text before the offset in that
// line.
func (d *Doc) Locate(offset int) (line int, before string) {
	offset = min(max(offset, 0), len(d.Text))
	line = d.lineOf(offset)
	return line, d.Text[d.lines[line]:offset]
}

// spanOf returns where an identifier is. In a statement that was replaced, and in a
// string with several quotes, it is later in the line than the tree says.
func (d *Doc) spanOf(id *syntax.Ident) Span {
	start := d.offset(id.NamePos)
	line, _, _ := strings.Cut(d.Text[start:], "\n")
	i := strings.Index(line, id.Name)
	if i < 0 {
		return Span{start, start}
	}
	return Span{start + i, start + i + len(id.Name)}
}

// TokenAt returns the word, string or symbol at a line and column, as in a Diagnostic.
// Errors of attributes are at the dot, and those of calls at the bracket: then TokenAt
// returns the attribute, or the function.
func (d *Doc) TokenAt(line, col int) Span {
	at := d.Offset(line, col)
	for _, s := range d.statements {
		for i, t := range s.tokens {
			if t.Start <= at && at < t.End {
				switch {
				case t.is(".") && i+1 < len(s.tokens):
					t = s.tokens[i+1]
				case t.is("(") && i > 0 && s.tokens[i-1].kind == word:
					t = s.tokens[i-1]
				}
				return t.Span
			}
		}
	}
	return Span{at, at}
}

// Line returns a line, which counts from 1, or "".
func (d *Doc) Line(line int) string {
	if line < 1 || line > len(d.lines) {
		return ""
	}
	text, _, _ := strings.Cut(d.Text[d.lines[line-1]:], "\n")
	return strings.TrimRight(text, "\r")
}

// load returns the module that a load statement refers to, or nil.
func (d *Doc) load(l *syntax.LoadStmt) *Doc {
	ref, _ := l.Module.Value.(string)
	if d.modules == nil || ref == "" {
		return nil
	}
	return d.modules.Load(d, ref)
}
