package compat

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.starlark.net/syntax"

	"orch/cmd/e2e"
)

// listLanguage lists the builtins, the attributes of their values and of r and t, and the libraries.
func listLanguage(t *testing.T, s subject, out surface) {
	listStubs(s.output(t, "doc", "--stubs"), out)
	for _, name := range regexp.MustCompile(`(?m)^t\.\w+`).FindAllString(s.output(t, "doc", "t"), -1) {
		doc := s.output(t, "doc", name)
		listFunction(name, splitParameters(doc), out)
		for _, m := range regexp.MustCompile(`(?m)^  \.(\w+)`).FindAllStringSubmatch(doc, -1) {
			out.add("%s().%s", name, m[1])
		}
	}
	listLibraries(t, s, out)
}

var stubLine = regexp.MustCompile(`^(    )?(class |def )?(\w+)[(:]`)

// listStubs lists what `orch doc --stubs` declares. The class "service_" is the type of what service() returns.
func listStubs(stubs string, out surface) {
	class := ""
	for line := range strings.Lines(regexp.MustCompile(`(?s)""".*?"""`).ReplaceAllString(stubs, "")) {
		m := stubLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		isMember, keyword, name := m[1] != "", m[2], m[3]
		if isMember {
			name = class + "." + name
		}
		switch keyword {
		case "class ":
			if class = name; strings.HasSuffix(name, "_") {
				class = strings.TrimSuffix(name, "_") + "()"
			}
		case "def ":
			listFunction(name, splitParameters(strings.Replace(line, "(self,", "(", 1)), out)
		default:
			out.add("%s", name)
		}
	}
}

// splitParameters returns the parameters in the first parentheses of a text.
func splitParameters(text string) (all []string) {
	_, text, _ = strings.Cut(text, "(")
	depth, start, isQuoted := 0, 0, false
	for i, c := range text {
		if isQuoted = isQuoted != (c == '"'); isQuoted {
			continue
		}
		if depth == 0 && (c == ',' || c == ')') {
			if p := strings.TrimSpace(text[start:i]); p != "" {
				all = append(all, p)
			}
			if start = i + 1; c == ')' {
				break
			}
		}
		if strings.ContainsRune("([{", c) {
			depth++
		} else if strings.ContainsRune(")]}", c) {
			depth--
		}
	}
	return all
}

// listFunction lists a function and its parameters, which are written as in Python.
func listFunction(name string, parameters []string, out surface) {
	out.add("%s", name)
	positional := true
	for i, p := range parameters {
		parameter := regexp.MustCompile(`^\**\w*`).FindString(p)
		if positional = positional && parameter[0] != '*'; parameter == "*" {
			continue
		}
		out.add("%s(%s)", name, parameter)
		if positional {
			out.add("%s(%s) is at position %d", name, parameter, i+1)
		}
		if _, value, has := strings.Cut(p, "="); has {
			out.add("%s(%s) defaults to %s", name, parameter, strings.Join(strings.Fields(value), " "))
			out.add("%s(%s) is optional", name, parameter)
		}
	}
}

func listLibraries(t *testing.T, s subject, out surface) {
	paths, err := filepath.Glob(filepath.Join(s.root, "playbooks/lib/*.star"))
	require.NoError(t, err)
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.star") {
			continue
		}
		file, err := (&syntax.FileOptions{}).Parse(path, nil, 0)
		require.NoError(t, err)
		lines := strings.Split(e2e.Read(t, path), "\n")
		for _, statement := range file.Stmts {
			def, is := statement.(*syntax.DefStmt)
			if !is || strings.HasPrefix(def.Name.Name, "_") {
				continue
			}
			var parameters []string
			for _, p := range def.Params {
				parameters = append(parameters, sourceOf(lines, p))
			}
			listFunction("@orch//"+filepath.Base(path)+" "+def.Name.Name, parameters, out)
		}
	}
}

// sourceOf returns the text of a parameter, up to the end of its first line.
func sourceOf(lines []string, p syntax.Expr) string {
	start, end := p.Span()
	line := []rune(lines[start.Line-1])
	if end.Line == start.Line {
		line = line[:end.Col-1]
	}
	return string(line[start.Col-1:])
}
