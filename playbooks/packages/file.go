package packages

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bazelbuild/buildtools/build"

	"orch/internal/spelling"
	"orch/internal/textfile"
)

// Names of the files.
const (
	FileName = "orch.mod.star"
	SumsName = "orch.sum"
)

const maxFile = 64 << 10 // bytes of an orch.mod.star

// File is the content of an orch.mod.star.
type File struct {
	Module Module
	Needs  []Requirement // in the order of the file
	tree   *build.File
}

// Module is what a package declares about itself.
type Module struct {
	Name    string
	Version string   // "" if it isn't published
	Orch    string   // the oldest orch that it works with; "" if any does
	Ops     []string // the functions of r that its strategies need
}

// Requirement is a package that another one needs.
type Requirement struct {
	Name     string
	Version  string // the oldest that works; "" for folders
	Source   string // see KindOf
	Override bool   // exactly this version and source, whatever others need; only counts in the root's file
}

func (r Requirement) String() string {
	if r.Version == "" {
		return r.Name
	}
	return r.Name + " " + r.Version
}

// call describes the parameters of a function of orch.mod.star.
type call struct {
	strings, lists, flags []string
}

var calls = map[string]call{
	"module":  {strings: []string{"version", "orch"}, lists: []string{"ops"}},
	"package": {strings: []string{"version", "source"}, flags: []string{"override"}},
}

// Problem is an error at a place in an orch.mod.star.
type Problem struct {
	File      string
	Line, Col int // from 1
	Message   string
}

func (p Problem) Error() string { return fmt.Sprintf("%s:%d:%d: %s", p.File, p.Line, p.Col, p.Message) }

// Problems are all errors of a file, in its order.
type Problems []Problem

func (all Problems) Error() string {
	lines := make([]string, len(all))
	for i, p := range all {
		lines[i] = p.Error()
	}
	return strings.Join(lines, "\n")
}

// Parse reads an orch.mod.star. Its errors are Problems; name is that of the file in them. With an error, the file has
// what could be read, or is nil.
func Parse(name string, text []byte) (*File, error) {
	if len(text) > maxFile {
		return nil, Problems{{name, 1, 1, fmt.Sprintf("the file is larger than %d KiB", maxFile>>10)}}
	}
	text, err := textfile.Decode(text)
	if bad, ok := errors.AsType[*textfile.Error](err); ok {
		return nil, Problems{{name, bad.Line, bad.Col, bad.Text}}
	}
	tree, err := build.ParseDefault(name, text)
	if syntax, ok := errors.AsType[build.ParseError](err); ok {
		return nil, Problems{{name, syntax.Pos.Line, syntax.Pos.LineRune, syntax.Message}}
	}
	if err != nil {
		return nil, err
	}
	f := &File{tree: tree}
	var all Problems
	for i, s := range tree.Stmt {
		if _, ok := s.(*build.CommentBlock); ok {
			continue
		}
		if _, ok := s.(*build.StringExpr); ok && i == firstStatement(tree) {
			continue
		}
		for _, err := range f.read(s) {
			start, _ := s.Span()
			if placed, ok := errors.AsType[placedError](err); ok {
				start = placed.at
			}
			all = append(all, Problem{name, start.Line, start.LineRune, err.Error()})
		}
	}
	if len(all) > 0 {
		return f, all
	}
	return f, nil
}

// firstStatement returns the index of the first statement, which may be the file's documentation.
func firstStatement(tree *build.File) int {
	return slices.IndexFunc(tree.Stmt, func(s build.Expr) bool {
		_, comment := s.(*build.CommentBlock)
		return !comment
	})
}

// placedError is an error about a part of a statement.
type placedError struct {
	error
	at build.Position
}

func (e placedError) Unwrap() error { return e.error }

func placed(x build.Expr, format string, args ...any) error {
	start, _ := x.Span()
	return placedError{fmt.Errorf(format, args...), start}
}

// values are the arguments of a call.
type values struct {
	name  string // the first argument
	text  map[string]string
	lists map[string][]string
	flags map[string]bool
}

func (f *File) read(s build.Expr) []error {
	c, ok := s.(*build.CallExpr)
	function := ""
	if ok {
		if x, isIdent := c.X.(*build.Ident); isIdent {
			function = x.Name
		}
	}
	parameters, known := calls[function]
	if !known {
		return []error{errors.New(`only module("name", …) and package("name", …) are allowed here`)}
	}
	v, wrong := arguments(function, parameters, c)
	var err error
	switch {
	case function == "module": // even with wrong arguments, so that Host.Parse can tell that it needs a newer orch
		err = f.addModule(v)
	case len(wrong) == 0:
		err = f.addPackage(v)
	}
	if err != nil && len(wrong) == 0 {
		wrong = []error{err}
	}
	return wrong
}

// arguments returns the valid arguments of a call, and an error for each of the others.
func arguments(function string, known call, c *build.CallExpr) (v *values, wrong []error) {
	v = &values{text: map[string]string{}, lists: map[string][]string{}, flags: map[string]bool{}}
	if len(c.List) == 0 {
		wrong = append(wrong, fmt.Errorf(`%s needs a name: %s("name")`, function, function))
	}
	seen := map[string]bool{}
	for i, arg := range c.List {
		if i == 0 {
			name, ok := arg.(*build.StringExpr)
			if !ok || !ValidName(name.Value) {
				wrong = append(wrong, placed(arg, "%s's first argument is its name: up to 63 of a-z, 0-9, ., - and _",
					function))
				continue
			}
			v.name = name.Value
			continue
		}
		a, isAssign := arg.(*build.AssignExpr)
		var key *build.Ident
		if isAssign {
			key, _ = a.LHS.(*build.Ident)
		}
		switch {
		case key == nil:
			wrong = append(wrong, placed(arg, "%s takes one name; write the others as name = value", function))
		case seen[key.Name]:
			wrong = append(wrong, placed(arg, "%s has %s twice", function, key.Name))
		default:
			seen[key.Name] = true
			if err := v.set(function, known, key, a.RHS); err != nil {
				wrong = append(wrong, err)
			}
		}
	}
	return v, wrong
}

func (v *values) set(function string, known call, name *build.Ident, x build.Expr) error {
	key := name.Name
	switch {
	case slices.Contains(known.strings, key):
		s, ok := x.(*build.StringExpr)
		if !ok || s.Value == "" {
			return placed(x, `%s must be a text in quotes`, key)
		}
		v.text[key] = s.Value
	case slices.Contains(known.lists, key):
		list, ok := x.(*build.ListExpr)
		if !ok {
			return placed(x, `%s must be a list of names, such as ["traffic"]`, key)
		}
		for _, item := range list.List {
			s, ok := item.(*build.StringExpr)
			if !ok {
				return placed(item, `%s must be a list of names, such as ["traffic"]`, key)
			}
			v.lists[key] = append(v.lists[key], s.Value)
		}
	case slices.Contains(known.flags, key):
		b, ok := x.(*build.Ident)
		if !ok || (b.Name != "True" && b.Name != "False") {
			return placed(x, "%s must be True or False", key)
		}
		v.flags[key] = b.Name == "True"
	default:
		all := slices.Concat(known.strings, known.lists, known.flags)
		hint := "it has " + strings.Join(all, ", ")
		if near := spelling.Nearest(key, all); near != "" {
			hint = fmt.Sprintf("did you mean %q?", near)
		}
		return placed(name, "%s has no parameter %q: %s", function, key, hint)
	}
	return nil
}

func (f *File) addModule(v *values) error {
	if f.Module.Name != "" {
		return errors.New("module() may be called once")
	}
	m := Module{Name: v.name, Version: v.text["version"], Orch: v.text["orch"], Ops: v.lists["ops"]}
	if m.Version != "" {
		if err := CheckVersion(m.Version); err != nil {
			return fmt.Errorf("version: %w", err)
		}
	}
	if m.Orch != "" && CheckVersion(m.Orch) != nil && CheckVersion(m.Orch+".0") != nil {
		return fmt.Errorf(`orch: %q is not a version of orch, such as "0.1"`, m.Orch)
	}
	f.Module = m
	return nil
}

func (f *File) addPackage(v *values) error {
	r := Requirement{
		Name: v.name, Version: v.text["version"], Source: v.text["source"], Override: v.flags["override"],
	}
	if slices.ContainsFunc(f.Needs, func(other Requirement) bool { return other.Name == r.Name }) {
		return fmt.Errorf("package(%q) is there twice", r.Name)
	}
	if err := r.Check(); err != nil {
		return err
	}
	f.Needs = append(f.Needs, r)
	return nil
}

// Check returns an error unless the version and the source fit together.
func (r Requirement) Check() error {
	if r.Name == "orch" {
		return errors.New("@orch is the library that comes with orch: it needs no package()")
	}
	kind, err := KindOf(r.Source)
	switch {
	case err != nil:
		return err
	case kind == ByHand && r.Version != "":
		return fmt.Errorf("package(%q) has a version but no source to fetch it from", r.Name)
	case kind == Folder && r.Version != "":
		return fmt.Errorf("package(%q) is a folder, which has no versions: remove version", r.Name)
	case kind == ByHand || kind == Folder:
		return nil
	case r.Version == "":
		return fmt.Errorf("package(%q) needs a version: `orch mod get %s` adds the newest", r.Name, r.Name)
	}
	return CheckVersion(r.Version)
}

// ValidName reports whether a package can have that name.
func ValidName(name string) bool {
	if name == "" || len(name) > 63 {
		return false
	}
	for i, r := range name {
		isLetter := 'a' <= r && r <= 'z'
		isDigit := '0' <= r && r <= '9'
		isSeparator := i > 0 && strings.ContainsRune("-_.", r)
		if !isLetter && !isDigit && !isSeparator {
			return false
		}
	}
	return true
}
