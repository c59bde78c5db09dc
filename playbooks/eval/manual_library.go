package eval

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.starlark.net/syntax"
)

// libraryFuncs returns the public functions of the library, by name.
func libraryFuncs() map[string]libraryFunc {
	all := map[string]libraryFunc{}
	for id, src := range LibraryFiles() {
		file, err := parse(id, src)
		if err != nil {
			continue // the library's tests would fail
		}
		for _, f := range publicFuncs(id, src, file) {
			all[f.def.Name.Name] = f
		}
	}
	return all
}

// publicFuncs returns the functions of a file that others can load by ref, in their order.
func publicFuncs(ref string, src []byte, file *syntax.File) (all []libraryFunc) {
	for _, stmt := range file.Stmts {
		if def, ok := stmt.(*syntax.DefStmt); ok && !strings.HasPrefix(def.Name.Name, "_") {
			all = append(all, libraryFunc{ref, src, def})
		}
	}
	return all
}

// libraryFunc is a function of the library, of a package or of a user's file.
type libraryFunc struct {
	file string // as load() names it
	src  []byte
	def  *syntax.DefStmt
}

// LibraryFunc is a function of the library, for tools that explain it.
type LibraryFunc struct {
	File, Name string
	Signature  string // as in the source: canary(r, count = 1, ...)
	Doc        string // its docstring
}

// Library returns the functions of the library, by file and in their order there.
func Library() (all []LibraryFunc) {
	for _, f := range sortedLibrary() {
		doc := strings.ReplaceAll(f.doc(), "\n    ", "\n")
		all = append(all, LibraryFunc{f.file, f.def.Name.Name, f.signature(), doc})
	}
	return all
}

// sortedLibrary returns the library's functions by file, and in their order there.
func sortedLibrary() []libraryFunc {
	return slices.SortedFunc(maps.Values(libraryFuncs()), func(f, g libraryFunc) int {
		return cmp.Or(cmp.Compare(f.file, g.file), cmp.Compare(f.def.Def.Line, g.def.Def.Line))
	})
}

// libraryDoc returns the manual of a function or a file of the library.
func libraryDoc(name string) (string, bool) {
	funcs := libraryFuncs()
	if f, ok := funcs[name]; ok {
		return f.text(), true
	}
	var ofFile []libraryFunc
	for _, n := range slices.Sorted(maps.Keys(funcs)) {
		if f := funcs[n]; f.file == name {
			ofFile = append(ofFile, f)
		}
	}
	return manualOf(ofFile), len(ofFile) > 0
}

// manualOf returns the texts of functions, with empty lines between them.
func manualOf(funcs []libraryFunc) string {
	var texts []string
	for _, f := range funcs {
		texts = append(texts, f.text())
	}
	return strings.Join(texts, "\n")
}

// listOf returns functions by file, each with the first line of its docstring.
func listOf(funcs []libraryFunc) string {
	var out strings.Builder
	for i, f := range funcs {
		if i == 0 || f.file != funcs[i-1].file {
			fmt.Fprintf(&out, "load(%q, NAME):\n", f.file)
		}
		first, _, _ := strings.Cut(f.doc(), "\n")
		out.WriteString(strings.TrimRight(fmt.Sprintf("  %-18s  %s", f.def.Name.Name, first), " ") + "\n")
	}
	return out.String()
}

// doc returns a function's docstring.
func (f libraryFunc) doc() string {
	if s, ok := f.def.Body[0].(*syntax.ExprStmt); ok {
		text, _ := literalText(s.X)
		return strings.TrimSpace(text)
	}
	return ""
}

// signature returns how a function is called, as in the source.
func (f libraryFunc) signature() string {
	lines := strings.Split(string(f.src), "\n")
	from, to := f.def.Name.NamePos, f.def.Rparen
	lines = lines[from.Line-1 : to.Line]
	last := len(lines) - 1
	lines[last] = string([]rune(lines[last])[:to.Col])
	lines[0] = string([]rune(lines[0])[from.Col-1:])
	return strings.Join(lines, "\n")
}

// text returns how to load and call a function, and its docstring.
func (f libraryFunc) text() string {
	var out strings.Builder
	fmt.Fprintf(&out, "load(%q, %q)\n%s\n", f.file, f.def.Name.Name, f.signature())
	for line := range strings.Lines(f.doc()) {
		out.WriteString("  " + strings.TrimPrefix(line, "    "))
	}
	return strings.TrimRight(out.String(), " \n") + "\n"
}
