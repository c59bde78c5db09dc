package conventions

import (
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

var (
	listedPackage = regexp.MustCompile("(?m)^\\| \\[?`([a-z0-9/]+)`")
	link          = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`)
	heading       = regexp.MustCompile(`(?m)^#+ (.*)`)
	punctuation   = regexp.MustCompile(`[^\w\- ]`)
	sourceFile    = regexp.MustCompile(`[\w*./-]*\w/[\w*-]+\.(?:go|proto)\b`)
	testName      = regexp.MustCompile(`\b(?:Test|Benchmark)[A-Z]\w*`)
)

// documents returns the manual and the designs, by path from the root.
func documents(t *testing.T) map[string]string {
	all := map[string]string{}
	patterns := []string{
		"README.md", "CONTRIBUTING.md", "CHANGELOG.md", "docs/*.md", "docs/*/*.md", "*/DESIGN.md", "*/*/DESIGN.md",
		"*/*/*/DESIGN.md",
	}
	for _, pattern := range patterns {
		found, _ := filepath.Glob(filepath.Join(root, pattern))
		if len(found) == 0 {
			t.Errorf("%s is missing", pattern)
		}
		for _, name := range found {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			all[filepath.ToSlash(strings.TrimPrefix(name, root+"/"))] = string(text)
		}
	}
	return all
}

// Each package is in a table of a DESIGN.md, except in cmd and internal, where package comments are enough.
func TestPackagesAreListed(t *testing.T) {
	listed := map[string]bool{"engine": true, "agent": true} // their documents are about them
	for name, text := range documents(t) {
		for _, m := range listedPackage.FindAllStringSubmatch(text, -1) {
			listed[m[1]], listed[path.Join(path.Dir(name), m[1])] = true, true
		}
	}
	for _, f := range files(t) {
		top, _, _ := strings.Cut(f.pkg, "/")
		if top != "cmd" && top != "internal" && !strings.Contains(f.pkg, "testdata") && !listed[f.pkg] {
			t.Errorf("package %s is in no table: add it to the DESIGN.md of its group", f.pkg)
			listed[f.pkg] = true
		}
	}
}

// declaredTests returns the names of the functions in all test files.
func declaredTests(t *testing.T) map[string]bool {
	all := map[string]bool{}
	for _, f := range files(t) {
		for _, d := range f.tree.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && f.test {
				all[fn.Name.Name] = true
			}
		}
	}
	return all
}

// The links, source files and tests that documents name exist, and their prose fits on a screen.
func TestDocuments(t *testing.T) {
	tests, pages, anchors := declaredTests(t), documents(t), map[string]bool{}
	for name, text := range pages {
		for _, m := range heading.FindAllStringSubmatch(text, -1) { // as GitHub and GitLab make them
			words := punctuation.ReplaceAllString(strings.ToLower(m[1]), "")
			anchors[name+"#"+strings.ReplaceAll(words, " ", "-")] = true
		}
	}
	for name, text := range pages {
		exists := func(pattern string) {
			found, _ := filepath.Glob(filepath.Join(root, filepath.FromSlash(pattern)))
			if len(found) == 0 {
				t.Errorf("%s: there is no %s", name, pattern)
			}
		}
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			page := name
			if m[1] != "" {
				page = path.Join(path.Dir(name), m[1])
			}
			if exists(page); m[2] != "" && !anchors[page+"#"+m[2]] {
				t.Errorf("%s: %s has no heading for #%s", name, page, m[2])
			}
		}
		if strings.HasPrefix(name, "docs/reference/") { // generated: its lines and examples are those of help texts
			continue
		}
		for _, file := range sourceFile.FindAllString(text, -1) {
			exists(file)
		}
		for _, test := range testName.FindAllString(text, -1) {
			if !tests[test] {
				t.Errorf("%s: there is no %s", name, test)
			}
		}
		code := false
		for i, line := range strings.Split(text, "\n") {
			if strings.HasPrefix(line, "```") {
				code = !code
			} else if n := utf8.RuneCountInString(line); n > 120 && !code && !strings.HasPrefix(line, "|") {
				t.Errorf("%s:%d: %d columns", name, i+1, n)
			}
		}
	}
}
