package conventions

import (
	"go/ast"
	"go/importer"
	"go/parser"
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
var inErrors = []string{"Error", "JoinProblem", "StillUsed", "LeaveFirst", "owner"}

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
	for _, f := range files(t) {
		reads := strings.HasPrefix(f.pkg, "engine") || strings.HasPrefix(f.pkg, "cmd") || f.pkg == "playbooks/playtest"
		if !reads || f.test {
			continue
		}
		if strings.HasPrefix(path.Base(f.name), "legacy_") || slices.Contains(parsesSentences, f.name) {
			continue
		}
		for _, fault := range wordingFaults(f.pkg, f.tree) {
			t.Errorf("%s: %s", f.name, fault)
		}
	}
}

func TestParsedPhrasesAreFound(t *testing.T) {
	for code, want := range map[string]int{
		`_ = strings.Contains(last.GetWork().GetError(), damagedWords)`:  1,
		`_ = strings.Contains(checked.Check.Error, damagedWords)`:        1,
		`_ = strings.Contains(err.Error(), kind.Error())`:                1,
		`_, _, _ = strings.Cut(f.Advice, "; if the data is lost")`:       1,
		`_, _, _ = strings.Cut(f.Problem, ": ")`:                         1,
		`_ = f.Advice == "see orch ps " + stack`:                         1,
		`text := f.Problem; _ = strings.HasPrefix(text, "it is down")`:   1,
		`for _, w := range plan.Warnings { hint.FindStringSubmatch(w) }`: 1,
		`_, _, _ = strings.Cut(check.Error, "\n")`:                       0,
		`_ = f.Problem == ""`: 0,
	} {
		tree, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+code+"}", 0)
		require.NoError(t, err)
		require.Len(t, wordingFaults("engine/backup", tree), want, code)
	}
}

// parsesSentences lists the files, besides those for earlier releases, whose input has no codes.
var parsesSentences = []string{
	"engine/state/phrase/cause.go", // the rows of older versions
	"engine/control/probe/get.go",  // an error of net/http
	"cmd/demo/dashboard/influx.go", // an error of InfluxDB
}

var (
	sentenceSource = regexp.MustCompile(`\.(Get)?(Reason|StopReason|StatusReason|HoldWhy|Note|Cause|` +
		`Problem|Advice|SafeAdvice|About|Warning|Warnings|WaitsFor)(\(\))?$|` +
		`\.(Message|GetMessage\(\)|Error|GetError\(\))$|^phrase\.(Text|Reason|Cause)\(`)
	textMatcher = regexp.MustCompile(`^strings\.(Has|Contains|Cut|Index|TrimPrefix|Split|Fields)|` +
		`\.(Match|Find)\w*String`)
)

// sentences recognizes the expressions of one declaration that hold a sentence.
type sentences struct {
	variables map[string]bool
	// withErrors includes the texts of Go errors. Commands also get those from other programs, which have no codes.
	withErrors bool
}

func (s sentences) has(e ast.Expr) bool {
	if e == nil {
		return false
	}
	text := types.ExprString(e)
	if s.withErrors && strings.HasSuffix(text, ".Error()") {
		return true
	}
	return s.variables[text] || sentenceSource.MatchString(text)
}

// areMatchedBy reports whether a call searches a sentence for words.
func (s sentences) areMatchedBy(call *ast.CallExpr) bool {
	if !textMatcher.MatchString(types.ExprString(call.Fun)) || !slices.ContainsFunc(call.Args, s.has) {
		return false
	}
	sought := call.Args[len(call.Args)-1]
	if types.ExprString(call.Fun) == "strings.TrimPrefix" && !hasWords(sought) {
		return false // it drops another field's sentence, so as not to show that twice
	}
	switch types.ExprString(sought) {
	case `"\n"`: // a text is only split into its lines
		return false
	case "cpuFloor": // releases of older versions keep a library whose by_cpu returns neither a code nor a field
		return false
	}
	return true
}

// hasWords reports whether an expression is a text literal that isn't empty, or a concatenation with one.
func hasWords(e ast.Expr) bool {
	if sum, ok := e.(*ast.BinaryExpr); ok {
		return hasWords(sum.X) || hasWords(sum.Y)
	}
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING && literal.Value != `""`
}

// wordingFaults describes the places in a file that depend on a wording.
func wordingFaults(pkg string, tree *ast.File) (faults []string) {
	s := sentences{variables: map[string]bool{}, withErrors: strings.HasPrefix(pkg, "engine")}
	report := func(e ast.Expr) {
		faults = append(faults, types.ExprString(e)+" depends on a wording: use a code or a field")
	}
	ast.Inspect(tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			clear(s.variables)
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE && len(n.Lhs) == len(n.Rhs) {
				for i, value := range n.Rhs {
					s.variables[types.ExprString(n.Lhs[i])] = s.has(value)
				}
			}
		case *ast.RangeStmt:
			if n.Value != nil {
				s.variables[types.ExprString(n.Value)] = s.has(n.X)
			}
		case *ast.CallExpr:
			if s.areMatchedBy(n) {
				report(n)
			}
			if types.ExprString(n.Fun) == "phrase.Quote" && strings.Contains(types.ExprString(n.Args[0]), `"`) {
				faults = append(faults, types.ExprString(n)+": declare a code in package phrase")
			}
		case *ast.BinaryExpr:
			isComparison := n.Op == token.EQL || n.Op == token.NEQ
			if isComparison && s.has(n.X) && hasWords(n.Y) {
				report(n)
			}
		case *ast.SwitchStmt:
			if s.has(n.Tag) {
				report(n.Tag)
			}
		}
		return true
	})
	return faults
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
