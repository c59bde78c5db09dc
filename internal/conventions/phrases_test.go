package conventions

import (
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The tests in this file keep sentences out of the state (rule 11 of engine/DESIGN.md).

// inErrors lists the declarations of package state, besides calls that return an error, that may have words. Those
// only go into errors, which aren't stored.
var inErrors = []string{"Error", "JoinProblem", "StillUsed", "LeaveFirst", "number", "owner"}

// Apply has no sentence that it could store, except the frozen ones, and its results don't depend on a wording.
func TestPhrasesInApply(t *testing.T) {
	twoWords := regexp.MustCompile(`[a-zA-Z]{2} |[^"] [a-zA-Z]{2}|" [a-zA-Z]{2}`)
	for _, f := range files(t) {
		// sets.go names features for the leader; Apply doesn't use it.
		name := path.Base(f.name)
		if f.pkg != "engine/state" || f.test || name == "legacy_sentences.go" || name == "sets.go" {
			continue
		}
		ast.Inspect(f.tree, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return !slices.Contains(inErrors, n.Name.Name)
			case *ast.ValueSpec:
				return !slices.Contains(inErrors, n.Names[0].Name)
			case *ast.CallExpr:
				switch name := types.ExprString(n.Fun); name {
				case "refuse", "cannot", "errors.New", "fmt.Errorf", "panic", "w.hashOf":
					return false
				case "phrase.Text", "phrase.Reason", "phrase.Cause", "phrase.Same", "phrase.Worded":
					t.Errorf("%s calls %s: Apply must not depend on a wording", f.name, name)
				}
			case *ast.BasicLit:
				if twoWords.MatchString(n.Value) {
					t.Errorf("%s has the words %s: declare a code in package phrase, and store that", f.name, n.Value)
				}
			}
			return true
		})
	}
}

// No code matches on a sentence, and none passes one of its own off as a quotation.
func TestPhrasesAreNotParsed(t *testing.T) {
	sentence := regexp.MustCompile(`\.(Get)?(Reason|StopReason|StatusReason|HoldWhy|Note|Cause)(\(\))?$|` +
		`\.(Message|GetMessage\(\))$|^phrase\.(Text|Reason|Cause)\(`)
	matches := regexp.MustCompile(`^strings\.(Has|Contains|Cut|Index|TrimPrefix|Split|Fields)|\.(Match|Find)\w*String`)
	isSentence := func(e ast.Expr) bool { return e != nil && sentence.MatchString(types.ExprString(e)) }
	isWords := func(e ast.Expr) bool { l, ok := e.(*ast.BasicLit); return ok && l.Value != `""` }
	for _, f := range files(t) {
		reads := strings.HasPrefix(f.pkg, "engine") || strings.HasPrefix(f.pkg, "cmd") || f.pkg == "playbooks/playtest"
		if !reads || f.test || f.name == "engine/state/phrase/cause.go" { // it reads the rows of older versions
			continue
		}
		ast.Inspect(f.tree, func(n ast.Node) bool {
			var parsed ast.Expr
			switch n := n.(type) {
			case *ast.CallExpr:
				name := types.ExprString(n.Fun)
				// Releases of older versions keep a library whose by_cpu returns neither a code nor a field.
				readsOldLibrary := name == "strings.HasPrefix" && types.ExprString(n.Args[1]) == "cpuFloor"
				if matches.MatchString(name) && slices.ContainsFunc(n.Args, isSentence) && !readsOldLibrary {
					parsed = n
				}
				if name == "phrase.Quote" && strings.Contains(types.ExprString(n.Args[0]), `"`) {
					t.Errorf("%s: %s: declare a code in package phrase", f.name, types.ExprString(n))
				}
			case *ast.BinaryExpr:
				if (n.Op == token.EQL || n.Op == token.NEQ) && isSentence(n.X) && isWords(n.Y) {
					parsed = n
				}
			case *ast.SwitchStmt:
				if isSentence(n.Tag) {
					parsed = n.Tag
				}
			}
			if parsed != nil {
				t.Errorf("%s: %s depends on a wording: use a code or a field", f.name, types.ExprString(parsed))
			}
			return true
		})
	}
}

// mostlyText lists the text fields that have a phrase beside them only for the few reasons that Apply puts there.
var mostlyText = []string{
	"Op.Reason",          // strategies read it, and must read the same when they are replayed
	"TaskStatus.Message", // agents write it
}

// A function that reads a text field alone would find it empty, and one that writes it would store a sentence. So it
// has to use the phrase beside the field as well, or to work on the result of phrase.Worded.
func TestPhrasesAreNotOverlooked(t *testing.T) {
	packages := map[string][]file{}
	for _, f := range files(t) {
		if strings.HasPrefix(f.pkg, "engine") && !f.test && !strings.HasPrefix(f.pkg, "engine/api") {
			packages[f.pkg] = append(packages[f.pkg], f)
		}
	}
	imports := compiled(t)
	for name, all := range packages {
		var trees []*ast.File
		for _, f := range all {
			trees = append(trees, f.tree)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		config := types.Config{Importer: imports, Error: func(error) {}} // files for other systems declare names twice
		_, _ = config.Check("orch/"+name, all[0].set, trees, info)
		for _, f := range all {
			for _, decl := range f.tree.Decls {
				for _, field := range overlooked(decl, info) {
					t.Errorf("%s uses %s without its phrase: see package engine/state/phrase", f.name, field)
				}
			}
		}
	}
}

// overlooked returns the text fields that a declaration uses without the phrases beside them, such as "Wait.Reason".
func overlooked(decl ast.Decl, info *types.Info) (all []string) {
	used := map[string]bool{}
	phraseOf := func(field string) string { return strings.TrimSuffix(field, "Phrase") + "Phrase" }
	use := func(message ast.Expr, field string) {
		t, field := info.TypeOf(message), strings.TrimPrefix(field, "Get")
		if t == nil {
			return
		}
		if beside, _, _ := types.LookupFieldOrMethod(t, true, nil, phraseOf(field)); beside != nil {
			name := t.String()
			used[name[strings.LastIndexByte(name, '.')+1:]+"."+field] = true
		}
	}
	worded := false
	ast.Inspect(decl, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			worded = worded || types.ExprString(n) == "phrase.Worded"
			use(n.X, n.Sel.Name)
		case *ast.CompositeLit:
			for _, e := range n.Elts {
				if pair, ok := e.(*ast.KeyValueExpr); ok {
					use(n, types.ExprString(pair.Key))
				}
			}
		}
		return true
	})
	for field := range used {
		if !worded && !used[phraseOf(field)] && !slices.Contains(mostlyText, field) {
			all = append(all, field)
		}
	}
	return all
}

// compiled returns an importer of the engine's packages and their dependencies, from the build cache.
func compiled(t *testing.T) types.Importer {
	list := exec.CommandContext(t.Context(), "go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}",
		"orch/engine", "orch/engine/simulate/simtest")
	list.Stderr = t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		pkg, export, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		exports[pkg] = export
	}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(pkg string) (io.ReadCloser, error) {
		return os.Open(exports[pkg])
	})
	_, err = imports.Import("orch/engine/api") // without it, the test would find nothing
	require.NoError(t, err)
	return imports
}
